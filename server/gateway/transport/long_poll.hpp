// The long-poll transport of phoenix.js.
//
//     GET  /socket/longpoll?vsn=2.0.0            -> {"status":410,"token":T,"messages":[]}
//     GET  /socket/longpoll?vsn=2.0.0&token=T    -> {"status":200,"messages":["[…]"]}, or 204
//     POST /socket/longpoll?vsn=2.0.0&token=T    one frame a line -> {"status":200}
//
// The status for the client is in the body, as in Phoenix. A session that is not polled for one and
// a half windows ends. One whose client closed the connection of a poll, as a tab does that is
// closed, ends after two seconds, or when a new presence has the topic and key of one of its own.
//
// Each response has a new token, which counts the messages so far. A client that polls with it
// acknowledges them (poll_queue.hpp), so a response that was lost on its way is sent again.
//
// Any gateway may get any request: the token names the gateway that has the session, and the others
// pass the request on (poll_relay.hpp).
//
// Thread-safety: gateway's thread only.
#pragma once

#include "gateway/basics/transport.hpp"
#include "gateway/load/poll_backpressure.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/poll_relay.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class long_poll_session;

class long_polls {
public:
  using respond = std::function<void(std::string json)>;
  /// Gets nothing if the session is gone.
  using answer = poll_relay::answer;
  using place = std::pair<std::string, std::string>; ///< topic and key

  long_polls(context&, session_table&, slow_clients&, poll_backpressure&, const relay&);
  ~long_polls();
  poll_relay& forwarder() noexcept { return others_; }

  /// Returns true if the text has the form of a token, which no JWT has.
  static bool is_token(std::string_view) noexcept;
  /// Returns true if the token names this gateway.
  bool is_here(std::string_view token) const noexcept;

  /// Begins a session.
  void begin(visitor, const respond&);
  /// Answers with the waiting messages, or as soon as there are some. Returns the number of the
  /// poll. `via`: the node whose gateway the client has asked; empty: this one.
  std::uint64_t poll(const std::string& token, answer, const std::string& via = {});
  /// The client has closed the connection on which it waited for the answer to this poll.
  void abandoned(const std::string& token, std::uint64_t poll);
  /// The link to a node is lost. Clients that polled its gateway last have that long to come back.
  void cut_off(const std::string& node, millis patience);
  /// Answers the poll now.
  void hurry(const std::string& token, std::uint64_t poll);
  void post(const std::string& token, std::string_view body, answer);

  /// Ends sessions that were abandoned and whose client has come back as another one.
  void joined(const diff&);

  /// Ends all sessions. Clients of other gateways poll another one.
  void stop();

private:
  friend class long_poll_session;
  std::shared_ptr<long_poll_session> find(std::string_view token) const;
  void forget(std::string_view token);

  context& context_;
  session_table& clients_;
  slow_clients& slow_;
  poll_backpressure& backpressure_;
  std::unordered_map<std::string, std::shared_ptr<long_poll_session>> sessions_; // by name
  std::multimap<place, std::weak_ptr<long_poll_session>> abandoned_;
  poll_relay others_;
};

} // namespace rollcall::gateway

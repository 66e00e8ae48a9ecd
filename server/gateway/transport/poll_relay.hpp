// Passes requests for long-poll sessions on to the gateway that has the session: a balancer may
// send each request of a client to another one.
//
// Each gateway is present under its own unique name in the tracker of gateways. A
// request is a message to the name that is in the client's token, so it reaches members of the
// cluster only, whatever a client has sent. A long answer comes in parts, each of which is asked
// for, so that no more than one of them waits in a link.
//
// A link that breaks is usually back at once. Until then the client waits, and is asked nothing;
// then the question is repeated, with the same number, and an answer that was under way is sent
// again. After `timing::link_patience` both sides take the session for lost: the client begins a
// new one, and the old one ends.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/timing.hpp"
#include "gateway/peers/messages.hpp"
#include "gateway/peers/open_requests.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class long_polls;
class relay;

class poll_relay {
public:
  /// Gets JSON text; nothing if the session is gone, or the gateway that had it.
  using answer = std::function<void(std::optional<std::string> json)>;
  using number = std::uint64_t;

  poll_relay(context& e, long_polls& polls, const relay& gateways)
      : context_(e), polls_(polls), gateways_(gateways) {}

  // -- sessions of another gateway
  number poll(const std::string& gateway, const std::string& token, answer);
  void post(const std::string& gateway, const std::string& token, std::string_view body, answer);
  /// The client has closed its connection instead of waiting for the answer.
  void abandoned(number poll);
  /// Asks for all answers at once, since this gateway stops. The clients then poll another one.
  void hurry();
  bool waits() const noexcept { return !asked_.empty(); }

  // -- from the cluster
  void on_message(const std::string& from, msg::any);
  void link_lost(const std::string& node);
  void link_back(const std::string& node);

private:
  using wish = msg::poll_control::wish;
  struct message : msg::poll_request {
    std::string from;
    instant until{}; ///< while it waits for the presence of its sender
  };
  /// A request of ours.
  struct question {
    std::string gateway;
    msg::poll_request what;
    std::string node{}; ///< of that gateway; empty: not known yet
    answer to;
    std::string text; ///< the parts so far
    instant until{};
  };
  /// A request of another gateway.
  struct visit {
    std::string node, token;
    number poll = 0;
    std::string answer; ///< empty until there is one; kept until it has arrived
    std::size_t sent = 0;
    instant until{};
  };
  using visitor = std::pair<std::string, number>; ///< gateway and its number
  using visits = std::map<visitor, visit>;

  std::optional<peer_gateway> find(const std::string& gateway) const;
  number ask(const std::string& gateway, msg::poll_request, answer);
  /// Sends the question, if its gateway can be reached now.
  void ask_now(question&);
  /// Returns true if nothing comes back from there.
  bool lost(const question&, instant now) const;
  void send(const std::string& gateway, number, wish);

  void on_response(const std::string& from, const msg::poll_response&);
  void on_gone(const std::string& from, number);
  void on_control(const std::string& from, const msg::poll_control&);
  void forget_early(const visitor&);
  void serve(message&);
  void reply(const visitor&, std::optional<std::string> json);
  void send_part(visits::iterator);
  void leave(visits::iterator);

  void run_round();
  void sweep();

  context& context_;
  long_polls& polls_;
  const relay& gateways_;
  /// The same rounds expire the requests of other gateways.
  open_requests<number, question, std::unordered_map<number, question>> asked_{
      context_, timing::poll_round, [this] { run_round(); }};
  visits visits_;
  std::vector<message> early_;              ///< of gateways that are not known yet
  std::map<std::string, instant> unlinked_; ///< nodes whose link was lost, and when
  number last_ = 0;
};

} // namespace rollcall::gateway

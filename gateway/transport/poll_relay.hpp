// Passes requests for long-poll sessions on to the gateway that has the session: a balancer may
// send each request of a client to another one.
//
// Each gateway is present under its own random name in the tracker of gateways (relay.hpp). A
// request is a message to the name that is in the client's token, so it reaches members of the
// cluster only, whatever a client has sent. A long answer comes in parts, each of which is asked
// for, so that no more than one of them waits in a link.
//
// A link that breaks is usually back at once. Until then the client waits, and is asked nothing;
// then the question is repeated, with the same number, and an answer that was under way is sent
// again. After `link_patience` both sides take the session for lost: the client begins a new one,
// and the old one ends.
//
// Thread-safety: gateway's thread, except `start` and `stop`, which block.
#pragma once

#include "gateway/core.hpp"
#include "gateway/channels/token_bucket.hpp"
#include "rollcall/subscription.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class poll_relay {
public:
  /// Gets JSON text; nothing if the session is gone, or the gateway that had it.
  using answer = std::function<void(std::optional<std::string> json)>;
  using number = std::uint64_t;

  /// `gateways`: the tracker by which gateways find each other. Errors: as tracker::track.
  static expected<std::unique_ptr<poll_relay>> start(caf::actor_system&, core&, tracker gateways,
                                                     std::string name);
  ~poll_relay();
  poll_relay(const poll_relay&) = delete;
  poll_relay& operator=(const poll_relay&) = delete;

  // -- sessions of another gateway
  number poll(const std::string& gateway, const std::string& token, answer);
  void post(const std::string& gateway, const std::string& token, std::string_view body, answer);
  /// The client has closed its connection instead of waiting for the answer.
  void abandoned(number poll);
  /// Asks for all answers at once, since this gateway stops. The clients then poll another one.
  void hurry();
  bool waits() const noexcept { return !asked_.empty(); }

  /// No answer is given after this.
  void stop();

private:
  struct home;
  struct message {
    std::string from;
    std::string what;
    number id = 0;
    std::string token;
    std::string text;
    instant until{}; ///< while it waits for the presence of its sender
  };
  /// A request of ours.
  struct question {
    std::string gateway, token, what, body;
    std::string node{};    ///< of that gateway; empty: not known yet
    bool doubtful = false; ///< its link was lost, so the gateway may be gone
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

  poll_relay(core&, tracker gateways, std::string name);
  /// Another gateway that is present.
  struct peer {
    std::string node;
    bool repeats = false; ///< it keeps answers until they have arrived
  };
  std::optional<peer> find(const std::string& gateway) const;
  number ask(const std::string& gateway, std::string what, const std::string& token,
             std::string_view text, answer);
  /// Sends the question, if its gateway can be reached now.
  void ask_now(number, question&);
  /// Returns true if nothing comes back from there.
  bool lost(const question&, instant now) const;
  void send(const std::string& gateway, std::string what, number, const std::string& token,
            std::string text);

  void heard(message);
  void answered(message&);
  void serve(message&);
  void reply(const visitor&, std::optional<std::string> json);
  void send_part(visits::iterator);
  void leave(visits::iterator);
  void link_lost(const std::string& node);
  void link_back(const std::string& node);

  void watch();
  void sweep();

  core& core_;
  const tracker gateways_;
  const std::string name_;
  const std::size_t part_bytes_;
  const instant began_ = std::chrono::steady_clock::now();
  std::shared_ptr<home> home_;
  caf::actor ear_;
  subscription links_;
  std::unordered_map<number, question> asked_;
  visits visits_;
  std::vector<message> early_;              ///< of gateways that are not known yet
  std::map<std::string, instant> unlinked_; ///< nodes whose link was lost, and when
  loop_timer timer_;
  bool watching_ = false;
  number last_ = 0;
};

} // namespace rollcall::gateway

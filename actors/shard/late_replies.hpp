// The replies to calls that the state machine may complete only in a later step.
//
// Thread-safety: none.
#pragma once

#include "actors/messages/call.hpp"
#include "cluster/gossip/gossip.hpp"

#include <map>
#include <utility>
#include <vector>

namespace rollcall::actors {

class late_replies {
public:
  void await_untrack(std::uint64_t actor, const reply_to<void>& reply) {
    untracks_.emplace(actor, reply);
  }
  void await_drain(const reply_to<void>& reply) { drains_.push_back(reply); }

  /// Call it when all presences of the actor are gone.
  void on_untracked(std::uint64_t actor) {
    while (const auto waiting = untracks_.extract(actor)) waiting.mapped()({});
  }
  /// Call it after each step.
  void check_drain(const cluster::gossip& machine) {
    if (drains_.empty() || machine.drain_waits()) return;
    for (auto& reply : std::exchange(drains_, {})) reply({});
  }
  void fail(errc why) {
    for (auto& [actor, reply] : std::exchange(untracks_, {})) reply(make_error(why));
    for (auto& reply : std::exchange(drains_, {})) reply(make_error(why));
  }

private:
  std::multimap<std::uint64_t, reply_to<void>> untracks_; ///< The key is the actor.
  std::vector<reply_to<void>> drains_;
};

} // namespace rollcall::actors

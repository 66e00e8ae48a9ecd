#include "actors/reports/follower_batch.hpp"

#include "actors/basics/clock.hpp"
#include "cluster/gossip/gossip.hpp"
#include "cluster/runtime/wake_batch.hpp"

#include <algorithm>

namespace rollcall::actors {

// Behind a slow handler or a long backlog, the first reply must not wait for the last change. A
// batch for many followers may last longer, or the shard would do little else than send diffs.
bool follower_batch::is_due(std::chrono::microseconds message_began,
                            std::chrono::microseconds now) {
  constexpr std::chrono::microseconds per_receiver{20}; // A message takes about a fifth of this.
  if (!began_) began_ = message_began;
  const auto age = now - *began_;
  return age > cluster::max_lag
         && age > per_receiver * static_cast<std::int64_t>(followers_.receivers());
}

void follower_batch::send_in_order(std::uint64_t actor, std::function<void()> send) {
  if (!holds_replies()) return send();
  // A crowd elsewhere must not delay it, or the actor's own diffs would overtake it.
  if (actor != 0 && !held_by_actor_.contains(actor)
      && !followers_.delays_reply(actor, message_begins_))
    return send();
  held_.push_back({std::move(send), message_begins_, followers_.additions()});
  if (actor != 0) held_by_actor_.emplace(actor, held_.size() - 1);
}

void follower_batch::end() {
  if (!holds_replies()) return;
  const cluster::wake_batch together{self_};
  sender_.begin_sending(running_now());
  followers_.flush();
  release_replies();
}

void follower_batch::end_and_serve() {
  const cluster::wake_batch together{self_};
  sender_.begin_sending(running_now());
  followers_.serve();
  release_replies();
}

void follower_batch::release_replies() {
  held_by_actor_.clear();
  message_begins_ = 0;
  began_.reset();
  for (const auto& reply : std::exchange(held_, {}))
    if (reply.send) reply.send();
}

void follower_batch::release(std::uint64_t actor) {
  const cluster::wake_batch together{self_};
  followers_.flush_for(actor);
  const auto [begin, end] = held_by_actor_.equal_range(actor);
  for (auto next = begin; next != end; ++next) {
    auto& reply = held_[next->second];
    followers_.flush(reply.from, reply.to);
    std::exchange(reply.send, nullptr)();
  }
  held_by_actor_.erase(begin, end);
}

} // namespace rollcall::actors

// Answers `ready_msg` by the rules of `cluster::readiness`, without blocking a thread.
//
// Thread-safety: none. It is part of the tracker's actor.
#pragma once

#include "actors/lifecycle/actor_work.hpp"
#include "actors/messages/clock.hpp"
#include "actors/state/tracker_state.hpp"
#include "cluster/gossip/readiness.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>

namespace rollcall::actors {

/// Collects what the node's endpoint and the shards know. Any thread may call it, and the reply
/// comes in any thread. Requires that the tracker has started.
void collect_snapshot(const std::shared_ptr<tracker_state>&, const node_state&,
                      const reply_to<cluster::node_snapshot>&, work_kind = work_kind::query);

/// Returns what is missing, and warns the node's observers of each peer that a ready node lacks.
cluster::readiness_verdict find_missing(cluster::readiness&, tracker_state&,
                                        const expected<cluster::node_snapshot>&, const node_state&);

class ready_requests {
public:
  /// As many as a shard takes subscriptions by default, since each subscriber may ask first.
  static constexpr std::size_t max_waiting = 65'536;

  ready_requests(const actor_work& owner, caf::local_actor& self,
                 const std::shared_ptr<tracker_state>& home)
      : owner_(owner), self_(self), home_(home) {}

  void add(const ready_msg&, const reply_to<void>&);
  /// Gives the result to all that wait.
  void answer_all(const expected<void>&);

private:
  void check();
  void take_snapshot(const expected<cluster::node_snapshot>&);

  const actor_work& owner_;
  caf::local_actor& self_;
  std::weak_ptr<tracker_state> home_;
  /// The seeds have had their time since the start, however late the first request comes.
  const cluster::instant alone_at_ = running_now(self_.home_system()) + detail::default_alone_after;
  std::optional<cluster::readiness> rules_; ///< Exists from the first request on.
  std::string missing_ = "the shards have not replied yet";
  bool timer_is_set_ = false;
  bool snapshot_is_pending_ = false;
  std::multimap<std::chrono::steady_clock::time_point, reply_to<void>> by_deadline_;
};

} // namespace rollcall::actors

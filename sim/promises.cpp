#include "sim/promises.hpp"

#include "cluster/gossip/freshness.hpp"
#include "sim/observer.hpp"
#include "sim/violation.hpp"

#include <algorithm>

namespace rollcall::sim {

namespace {

const cluster::replica_info* find_replica(const std::vector<cluster::replica_info>& replicas,
                                          const replica_id& id) {
  const auto i = std::find_if(replicas.begin(), replicas.end(),
                              [&](const auto& replica) { return replica.id == id; });
  return i == replicas.end() ? nullptr : &*i;
}

} // namespace

void ready_watch::excuse(const std::string& peer) {
  std::erase_if(required_, [&](const requirement& x) { return x.replica->id.name == peer; });
}

void ready_watch::check(const cluster::node_snapshot& node, cluster::instant now) {
  const auto verdict = rules_.evaluate(node, now);
  if (!verdict.ready()) return;
  ready_ = true;
  skipped_ = verdict.skipped.size();
  for (const auto& peer : verdict.skipped) excuse(peer.name);
  for (const auto& [shard, replica, clock] : required_) {
    const auto* copy = find_replica(node.shards[shard], replica->id);
    const auto merged = copy == nullptr ? 0 : copy->clock;
    if (!replica->over && merged < clock)
      throw violation("S16: ready with " + std::to_string(merged) + " of " + std::to_string(clock)
                      + " changes of " + to_string(replica->id) + ", at "
                      + node.shards[shard].front().id.name);
  }
}

void behind_watch::announced(const cluster::gossip& machine, const replica_id& sender,
                             crdt::clock_value clock) {
  const auto* copy = machine.state().find(sender);
  if (copy != nullptr && machine.state().prefix(sender) < clock)
    unmerged_.try_emplace(sender, announcement{clock});
}

void behind_watch::forget_dropped(const cluster::actions& did) {
  for (const auto& event : did.events)
    if (event.what == tracker_event_kind::replica_permdown) unmerged_.erase(event.whose);
}

void behind_watch::check(const cluster::gossip& machine, cluster::instant period) {
  if (unmerged_.empty()) return;
  // The shard may be timing an earlier gap, so it can take two intervals to notice this one.
  const auto max_ticks = 2 * (cluster::behind_after / period + 2);
  const auto replicas = machine.replicas();
  const auto behind = machine.peers_behind();
  std::erase_if(unmerged_, [&](const auto& entry) {
    const auto* copy = find_replica(replicas, entry.first);
    return copy == nullptr || copy->status != cluster::replica_status::up
           || copy->clock >= entry.second.clock || machine.state().leaving(entry.first);
  });
  for (auto& [sender, oldest] : unmerged_)
    if (++oldest.ticks > max_ticks
        && std::find(behind.begin(), behind.end(), sender.name) == behind.end())
      fail("L4: shows an old copy of " + to_string(sender) + " and does not say so", machine);
}

} // namespace rollcall::sim

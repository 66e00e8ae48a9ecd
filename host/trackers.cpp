// What a host may know of trackers and nodes, and do with them.
#include "actors/messages/access.hpp"
#include "actors/messages/start_check.hpp"
#include "actors/shard/held_calls.hpp"
#include "actors/shard/shard_drains.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/tracker_state.hpp"
#include "cluster/caf/gate.hpp"
#include "cluster/gossip/gossip.hpp"
#include "host/host.hpp"

#include <mutex>
#include <utility>

namespace rollcall::hosting {

using actors::access;

const millis max_call_hold = actors::held_calls::max_wait;
const millis shutdown_grace = cluster::shutdown_grace;

tracker borrow(const tracker& t) {
  auto* const state = access::state_of(t);
  return access::for_own_reads(state ? access::make_tracker(state->shared_from_this()) : t);
}

cluster_node borrow(const cluster_node& node) {
  const auto& state = access::state_of(node);
  return state ? access::make_node(state->shared_from_this()) : node;
}

expected<tracker> start_own_tracker(caf::actor_system& system, tracker_options options,
                                    const cluster_node& node) {
  auto started = actors::start_own_tracker(system, {{}, std::move(options)}, node);
  if (started) access::state_of(*started)->readiness().set_ready(millis{0});
  return started;
}

node_facts facts_of(const tracker& t, const cluster_node& node) {
  const auto& state = access::state_of(node);
  node_facts result;
  result.cluster_name = state ? state->cluster_name : cluster_options{}.cluster_name;
  result.grace_after_freeze = actors::grace_after_freeze(t.options(), state.get());
  if (const auto* journal = t ? access::state_of(t)->journal() : nullptr)
    result.lost_journal_records = journal->lost();
  if (!state) return result;
  std::unique_lock lock{state->mutex};
  const auto files = state->tls;
  lock.unlock();
  if (!files) return result;
  const auto context = files->current();
  result.tls = {context->certificate_expiry(), context->ca_expiry(), files->renewals()};
  return result;
}

std::map<std::string, std::size_t> presences_by_node(const tracker& t) {
  std::map<std::string, std::size_t> result;
  for (std::size_t shard = 0; shard < t.pool_size(); ++shard)
    if (const auto replicas = actors::replicas_of(t, shard))
      for (const auto& x : *replicas) result[x.id.name] += x.presences;
  return result;
}

std::function<start_progress()> make_start_check(tracker t, cluster_node node, millis alone_after) {
  return actors::make_start_check(std::move(t), std::move(node), alone_after,
                                  actors::without_seeds::serves);
}

std::string missing_drained(const tracker& here) {
  std::string result;
  // Every shard is asked, so that their checks run at the same time.
  for (std::size_t number = 0; number < here.pool_size(); ++number) {
    auto missing = actors::missing_drained(here, number);
    if (!missing && code_of(missing.error()) != errc::ignored) return render(missing.error());
    if (missing && result.empty()) result = std::move(*missing);
  }
  return result;
}

expected<lease_changes_reply> change_leases(const tracker& t, std::size_t shard, lease_changes x) {
  return actors::change_leases(t, shard, std::move(x));
}

expected<track_many_reply> track_more(const tracker& t, track_many_msg x,
                                      std::uint64_t tracked_before) {
  return actors::track_next_piece(t, {std::move(x), tracked_before});
}

expected<dispatch_reply> dispatch_now(const tracker& t, dispatch_msg x,
                                      std::shared_ptr<void> delayed) {
  return actors::dispatch_promptly(t, {std::move(x), std::move(delayed)});
}

expected<void> corrupt_presence(const tracker& t, std::string_view topic, std::string_view key) {
  return actors::flip_a_bit(t, topic, key);
}

} // namespace rollcall::hosting

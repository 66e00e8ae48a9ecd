// What a restarted shard takes over from its previous incarnation.
#pragma once

#include "actors/directory/pool.hpp"
#include "actors/shard/actor_monitors.hpp"
#include "actors/shard/change_recorder.hpp"
#include "actors/shard/lease_table.hpp"
#include "actors/shard/peer_input.hpp"
#include "actors/subscriptions/subscription_table.hpp"
#include "base/instant.hpp"
#include "cluster/gossip/shard_driver.hpp"
#include "crdt/table/presence_table.hpp"
#include "rollcall/stats.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

namespace rollcall::actors {

struct shard_memory {
  shard_memory(const pool& home, std::uint32_t number)
      : input(std::make_shared<peer_input>(home.node_name(), home.name())),
        driver(number, home.options(),
               [&home](std::uint32_t other) -> cluster::shard_progress& {
                 return home.progress(other);
               }),
        recorder(home.options().limits, home.journal()) {}

  const std::shared_ptr<peer_input> input;
  /// Keeps its state machine, unless the shard has died within a step. Then the own presences are
  /// taken from the last published table (`own_presences`), and the peers send theirs again.
  cluster::shard_driver driver;
  change_recorder recorder;
  actor_monitors monitors; ///< Local actors that have presences or subscriptions.
  lease_table leases;
  subscription_table subscriptions;
  std::optional<cluster::instant> drain_until; ///< Set while the node drains.
  tracker_stats before;                        ///< The counters of previous incarnations.
  replica_id publisher;                        ///< The incarnation that has published the table.
};

// Chooses the presences that a restarted shard takes over from its earlier life, and their order.
//
// The source is the table of the last published snapshot: it contains what readers saw,
// and so all that was acknowledged, and it is consistent whatever state the shard died in.
//
// Pure: no CAF, no clock.

struct takeover {
  std::vector<presence_list> lists; ///< keep the presences of `own` in memory
  std::vector<presence_view> own;   ///< of the node, in order of ref
};

/// Returns the presences of that shard. Sorted by ref, so that the new life
/// tracks them in the order in which they joined.
inline takeover own_presences(const crdt::presence_table& table, const replica_id& owner) {
  takeover result;
  for (const auto& [topic, count] : table.topics()) {
    result.lists.push_back(table.list(topic));
    for (const auto x : result.lists.back())
      if (is_same_shard(x.replica(), owner)) result.own.push_back(x);
  }
  std::sort(result.own.begin(), result.own.end(),
            [](const presence_view& a, const presence_view& b) { return a.ref() < b.ref(); });
  return result;
}

} // namespace rollcall::actors

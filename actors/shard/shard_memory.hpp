// What a restarted shard takes over from its previous incarnation.
#pragma once

#include "actors/shard/actor_monitors.hpp"
#include "actors/shard/change_recorder.hpp"
#include "actors/shard/lease_table.hpp"
#include "actors/shard/peer_input.hpp"
#include "actors/shard/request_counts.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/tracker_state.hpp"
#include "actors/subscriptions/subscription_table.hpp"
#include "base/instant.hpp"
#include "cluster/gossip/shard_driver.hpp"
#include "rollcall/stats.hpp"

#include <cstdint>
#include <optional>

namespace rollcall::actors {

struct shard_memory {
  shard_memory(const tracker_state& home, std::uint32_t number)
      : input(std::make_shared<peer_input>(home.node_name(), home.name())),
        driver(number, home.options(),
               [&home](std::uint32_t other) -> cluster::shard_progress& {
                 return home.shards().progress(other);
               }),
        recorder(home.options().limits, home.journal()),
        leases(grace_after_freeze(home.options(), home.node().get())) {}

  const std::shared_ptr<peer_input> input;
  /// Keeps its state machine, unless the shard has died within a step. Then the own presences are
  /// taken from the last published table (shard_restart.hpp), and the peers send theirs again.
  cluster::shard_driver driver;
  change_recorder recorder;
  actor_monitors monitors; ///< Local actors that have presences or subscriptions.
  lease_table leases;
  subscription_table subscriptions;
  request_counts requests;
  std::optional<cluster::instant> drain_until; ///< The end of a drain, on the steady clock.
  tracker_stats before;                        ///< The counters of previous incarnations.
  replica_id publisher;                        ///< The incarnation that has published the table.
};

} // namespace rollcall::actors

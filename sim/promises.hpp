// Checks what a node says about itself: that it is ready (S16), and that it is behind (L4).
#pragma once

#include "cluster/gossip/readiness.hpp"
#include "sim/truth.hpp"

#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace rollcall::sim {

/// S16: a node that says it is ready has all that each peer had when the node started, or names the
/// peer as skipped.
class ready_watch {
public:
  explicit ready_watch(cluster::instant start) : rules_(start, cluster::instant{5000}) {}

  /// Records the present clock of a peer's replica in that shard. Call it when the node starts.
  void require(std::size_t shard, const life& replica) {
    required_.push_back({shard, &replica, replica.clock});
  }
  /// A peer that lies about its own slice voids the promise for that slice.
  void excuse(const std::string& peer);
  /// Evaluates the node's readiness. Throws `violation` if it is ready too early.
  void check(const cluster::node_snapshot&, cluster::instant now);

  bool is_ready() const noexcept { return ready_; }
  std::size_t skipped() const noexcept { return skipped_; }

private:
  struct requirement {
    std::size_t shard;
    const life* replica;
    crdt::clock_value clock;
  };

  cluster::readiness rules_;
  std::vector<requirement> required_;
  bool ready_ = false;
  std::size_t skipped_ = 0;
};

/// L4: a change that a peer has announced is merged in time, or the peer is hidden, or the shard
/// says that it is behind that peer.
class behind_watch {
public:
  /// The shard has just read a frame in which `sender` announces its clock.
  void announced(const cluster::gossip&, const replica_id& sender, crdt::clock_value);
  /// Call after each step, because a shard can drop a copy and start a new one between two ticks.
  void forget_dropped(const cluster::actions&);
  /// Call after each tick. Throws `violation`.
  void check(const cluster::gossip&, cluster::instant period);

private:
  struct announcement {
    crdt::clock_value clock = 0;
    cluster::instant::rep ticks = 0; ///< Its age. Ticks do not count while a node is suspended.
  };

  std::map<replica_id, announcement> unmerged_; ///< The oldest one of each peer.
};

} // namespace rollcall::sim

// Gets the reports of the shards of a node, like the shell of a shard.
#pragma once

#include "cluster/gossip/gossip.hpp"
#include "rollcall/presence.hpp"

namespace rollcall::sim {

class listener {
public:
  listener() = default;
  listener(const listener&) = delete;
  listener& operator=(const listener&) = delete;
  virtual ~listener() = default;

  /// A shard begins a life. Called first.
  virtual void begins(int shard, const replica_id&) = 0;
  /// A diff, as `handle_diff` gets it; it is visible to readers.
  virtual void told(int shard, const diff&) = 0;
  virtual void changed(int shard, const cluster::replica_event&) = 0;
  /// A shard has ended, in order or not.
  virtual void ends(int shard) = 0;
};

} // namespace rollcall::sim

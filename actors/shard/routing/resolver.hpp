// Finds the handles of tracked actors, in this shard, in other shards and on other nodes.
//
// Every node counts its actors from 1, so an ID alone identifies nothing. A pid also names the
// node and the incarnation of a shard, and only that incarnation responds.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/shard_services.hpp"
#include "crdt/store.hpp"

#include <vector>

namespace rollcall::actors {

class resolver {
public:
  resolver(shard_services context, const crdt::store& state) : shard_(context), state_(state) {}

  /// Replies when each shard and node that the pids name has responded or failed.
  void resolve(const resolve_msg&, const reply_to<resolve_reply>&) const;
  /// Returns the handle of each actor that this incarnation tracks, and null for all others.
  /// `reader_number` stands for the tracker's reader.
  cluster::resolved find_actors(const std::vector<cluster::actor_number>&) const;

private:
  shard_services shard_;
  const crdt::store& state_;
};

} // namespace rollcall::actors

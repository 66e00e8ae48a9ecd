// An `inspect` or a destructor can make a blocking call while its thread executes a shard. If the
// call needs that same shard, its result cannot arrive, so the caller does not wait for it.
//
// Thread-safety: each function concerns the calling thread.
#pragma once

#include "actors/state/tracker_state.hpp"
#include "cluster/runtime/library_turn.hpp"

#include <cstddef>
#include <optional>

namespace rollcall::actors {

/// Returns the number of the tracker's shard that this thread executes, if it executes one.
inline std::optional<std::size_t> own_shard(const tracker_state& home) {
  const auto* const turn = cluster::library_turn::current();
  for (std::size_t i = 0; turn != nullptr && i < home.size(); ++i) {
    const auto shard = home.shards().handle(i);
    if (shard && turn->executes(caf::actor_cast<caf::abstract_actor*>(*shard))) return i;
  }
  return std::nullopt;
}

/// Calls `send`, and returns true if it has sent a call to the actor that this thread executes.
template <class Send>
bool calls_own_shard(const Send& send) {
  const auto before = cluster::library_turn::calls_to_self();
  send();
  return cluster::library_turn::calls_to_self() != before;
}

inline caf::error runs_later() {
  return make_error(errc::would_deadlock,
                    "an inspect or a destructor has made this call in the shard that the call "
                    "needs, so the operation runs later");
}

} // namespace rollcall::actors

// The reply to a `list_msg` that has come over a cluster link. The reader encodes it from the
// shard's snapshot, so no presence is copied.
#pragma once

#include "rollcall/presence_list.hpp"

#include <caf/fwd.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace rollcall::actors {

/// Asks a shard for the snapshot of a topic. It waits and is ordered as a `list_msg` is.
struct snapshot_msg {
  std::string topic;
  std::uint64_t reader = 0; ///< The reply keeps its place among the diffs to this actor.
};

/// Returns the bytes of a message with a `presences_reply`, or nothing if they exceed `max_bytes`.
std::optional<std::string> serialize_as_reply(caf::actor_system&, const presence_list&,
                                              std::size_t max_bytes);

} // namespace rollcall::actors

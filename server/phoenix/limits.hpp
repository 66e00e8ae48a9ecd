// Limits of the data that others can make the bridge store. Those of terms are in term.hpp.
#pragma once

#include <cstddef>

namespace rollcall::phoenix::limit {

/// Presences of Phoenix, in all shards. Further joins are ignored and counted (`over_limit`). When
/// a tenth is free again, replicas with missing presences are asked for their state.
inline constexpr std::size_t presences = 1'000'000;
/// Known replicas in one shard. At the limit one that is down is forgotten; if none is, the new one
/// is ignored.
inline constexpr std::size_t replicas = 256;
/// Presences that are read, merged or dropped in one piece of work. Between two pieces the bridge
/// serves its links: ticks, and messages of other nodes.
inline constexpr std::size_t piece = 4096;
/// Messages of a replica that wait behind a large one, and the sum of their bytes that are not read
/// yet. Further ones are ignored, and the full state is requested.
inline constexpr std::size_t waiting_parts = 256;
inline constexpr std::size_t waiting_bytes = std::size_t{2} << 30;
/// Changes that wait for the rollcall tracker. At the limit no further piece is merged.
inline constexpr std::size_t mirror_queue = 16'384;
/// Approximate size of a topic or key, and of a meta, some times the limits of rollcall. It takes
/// no larger ones, so they are dropped before they are queued.
inline constexpr std::size_t name_bytes = 4096;
inline constexpr std::size_t meta_bytes = std::size_t{256} << 10;
/// Number of nodes that are dialed.
inline constexpr std::size_t nodes = 256;
/// Number of groups of the adapter: the size of its pool.
inline constexpr std::size_t groups = 256;
/// Size of a message. A larger one ends the link. The state of a replica is one message, with some
/// 130 bytes for a presence, and its meta: some 200 in all for a name and a time. While it is read,
/// it takes its size twice.
inline constexpr std::size_t packet_bytes = std::size_t{2} << 30;
/// Bytes of deltas, and of control messages, that a node has not read yet: see `traffic`.
inline constexpr std::size_t backlog_bytes = std::size_t{256} << 20;
/// Queued diffs of the rollcall tracker. At the limit the subscription blocks, and gets the state
/// if it exceeds its credit.
inline constexpr std::size_t inbox_items = 1024;
/// Of those, how many are handled before the links are served again.
inline constexpr std::size_t inbox_piece = 64;

} // namespace rollcall::phoenix::limit

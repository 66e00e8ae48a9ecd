// rollcall_sim --scale N: many nodes with one shard each, for ten virtual minutes.
//
// The nodes start within ten seconds. After an idle minute there are 100 changes per second, 1 %
// loss of frames, ten nodes that stall, and a partition into halves that heals. In the end all
// nodes must agree, and none may have reported a peer as down that it could hear.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace rollcall::sim {

constexpr std::size_t least_scale = 2, most_scale = 1000;

/// Returns what has failed, or an empty string. Progress goes to stderr.
std::string run_scale(std::size_t nodes, std::uint64_t seed);

struct quiet_costs {
  double idle_bytes_per_node_s = 0;
  double join_ms = 0;  ///< The median time until all nodes have a join.
  double crash_ms = 0; ///< From the loss of a node's links until all report it as down.
};

/// The nodes idle, track single presences, and then one crashes. A frame takes 1 or 2 ms, and none
/// is lost. Returns nothing if a node misses a join or the crash, or reports a live peer as down.
std::optional<quiet_costs> measure_quiet_cluster(std::size_t nodes);

} // namespace rollcall::sim

// rollcall_sim --scale N: many nodes with one shard each, for ten virtual minutes.
//
// The nodes start within ten seconds. After an idle minute there are 100 changes per second, 1 %
// loss of frames, ten nodes that stall, and a partition into halves that heals. The result is a
// line of JSON. The same N and seed give the same result, for any number of threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace rollcall::sim {

struct scale_result {
  std::size_t nodes = 0;
  double idle_bytes_per_node_s = 0, idle_frames_per_node_s = 0, busy_bytes_per_node_s = 0;
  double join_p50_ms = 0, join_p99_ms = 0;
  std::uint64_t false_downs = 0;
  bool agreed = false;
  double agreed_after_periods = 0; ///< after the healing, about all earlier changes
  double wall_s = 0;

  bool good() const noexcept { return agreed && false_downs == 0; }
};

constexpr std::size_t least_scale = 2, most_scale = 1000;

/// Progress goes to stderr.
scale_result run_scale(std::size_t nodes, std::uint64_t seed, unsigned threads);
std::string to_json(const scale_result&);

struct quiet_costs {
  double idle_bytes_per_node_s = 0;
  double join_ms = 0;  ///< The median time until all nodes have a join.
  double crash_ms = 0; ///< From the loss of a node's links until all report it as down.
};

/// The nodes idle, track single presences, and then one crashes. A frame takes 1 or 2 ms, and none
/// is lost. Returns nothing if a node misses a join or the crash, or reports a live peer as down.
std::optional<quiet_costs> measure_quiet_cluster(std::size_t nodes);

} // namespace rollcall::sim

// The schedule of `rollcall_faults --record`: incidents that last for minutes, and routine work.
//
// There are two clusters. The first has an incident in each cycle. Both have deploys, scaling and
// short pauses, which must alert nobody. Pure: the same seed and cycle give the same steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace rollcall::faults {

inline constexpr int recorded_clusters = 2;
/// Node n belongs to cluster n / seats. The last seat is only taken while the cluster is scaled
/// out.
inline constexpr int seats = 4;

enum class node_action : std::uint8_t {
  start,         ///< on a new address
  start_broken,  ///< The same, but it exits at once, because a secret is missing.
  start_alone,   ///< The same, but it finds no seed.
  start_limited, ///< The same, but a limit keeps most presences out.
  restart,       ///< on its previous address
  stop,          ///< SIGTERM, with a drain
  kill,
  undiscover, ///< Service discovery drops the target.
  retire,     ///< The node is no longer wanted. The next one in its seat has another name.
  pause,
  resume,
  isolate,
  deafen, ///< Nothing arrives at the node.
  narrow, ///< Large packets do not arrive at the node.
  heal,
  // These take effect when the node next starts.
  change_tracker,
  change_cluster_name,
  change_pool_size,
  revert_setting,
};

struct timed_action {
  int second; ///< since the start of the cycle
  node_action what;
  int node;
};

struct incident_plan {
  std::string_view name;
  std::vector<timed_action> steps; ///< in order of time
  int seconds = 0;
};

/// Returns the number of kinds of incident. That many cycles in a row have one of each.
std::size_t incident_kinds() noexcept;
/// Before and after a cycle, all seats but the last of each cluster have a healthy node.
incident_plan plan_incident(std::uint64_t seed, std::uint64_t cycle);

} // namespace rollcall::faults

// Rolling restarts in which users move and leave while the next node starts.
#pragma once

#include <cstdint>
#include <iosfwd>

namespace rollcall::sim {

/// Checks S20: a node that starts during a drain is ready within a few round trips, and from then
/// on lists the drained presences as its peers do. Throws `violation`.
void run_deploy(std::uint64_t seed, std::ostream* story = nullptr);

} // namespace rollcall::sim

// rollcall_sim --cuts: partial partitions of the mesh, one for each seed. What happens, and what is
// checked: sim/mesh/cut_storms.hpp. With --starts, the runs are those of
// sim/mesh/installations.hpp.
#pragma once

#include "tools/sim/arguments.hpp"

namespace rollcall::sim {

/// Returns the exit code.
int run_cuts(const arguments&);

} // namespace rollcall::sim

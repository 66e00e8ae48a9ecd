// rollcall_sim --loads: steady loads in which work takes time. sim/load_runs.hpp lists the checks.
#pragma once

#include "tools/sim/arguments.hpp"

namespace rollcall::sim {

/// Runs the seeds. Returns the exit code.
int run_loads(const arguments&);

} // namespace rollcall::sim

// rollcall_sim --lines: nodes that join over slow lines. sim/line_runs.hpp lists the checks.
#pragma once

#include "tools/sim/arguments.hpp"

namespace rollcall::sim {

/// Runs the seeds, and prints the highest costs. Returns the exit code.
int run_lines(const arguments&);

} // namespace rollcall::sim

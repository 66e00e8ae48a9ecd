// rollcall_sim --canaries: checks that each bug that can be built in is caught.
#pragma once

#include "tools/sim/arguments.hpp"

namespace rollcall::sim {

/// Returns the text of the violation that `run` throws, or an empty string.
std::string violation_of(const std::function<void()>& run);

/// For each bug, runs seeds until a check fails, and its story; the same must pass without the bug.
/// Prints a row for each. Returns the exit code.
int show_canaries(const arguments&);

} // namespace rollcall::sim

// rollcall_sim --canaries: checks that each bug that can be built in is caught.
#pragma once

#include "test/sim/program/arguments.hpp"

namespace rollcall::sim {

/// Returns the text of the violation that `run` throws, or an empty string.
std::string violation_of(const std::function<void()>& run);

/// For each bug, runs its story and then seeds, until a check fails. All of them must pass without a
/// bug. Prints a line for each. Returns the exit code.
int show_canaries(const arguments&);

} // namespace rollcall::sim

// `rollcall_faults --detection`: checks how soon nodes with default options hide a dead peer.
#pragma once

#include "faults/arguments.hpp"

#include <string>

namespace rollcall::faults {

/// Writes the logs of the nodes into `directory`. Returns the exit code.
int check_detection(const arguments&, const std::string& directory);

} // namespace rollcall::faults

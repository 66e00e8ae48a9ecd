// The explored configurations: operations of each replica, and size of the removal log.
#pragma once

#include "test/system/exhaustive/explorer.hpp"

#include <vector>

namespace rollcall::exhaustive {

/// Returns the configurations of CI; `longer`: also those with more operations and pulls.
std::vector<setting> settings(bool longer);

} // namespace rollcall::exhaustive

// A short run of its own, in which actors call a tracker from the first moment of its node. Each
// caller judges its replies by who really runs, and by what it has sent before.
#pragma once

#include "test/system/virtual/runs/freeze.hpp"

namespace runs {

freeze_result run_first_calls(std::uint64_t seed);

} // namespace runs

// Percentiles. Pure.
#pragma once

#include <vector>

namespace rollcall::faults {

struct percentiles {
  double p50 = 0, p90 = 0, p99 = 0, max = 0;
};
/// Returns percentiles by nearest rank; zeros without values.
percentiles percentiles_of(std::vector<double>);

} // namespace rollcall::faults

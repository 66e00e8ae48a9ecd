#include "tools/faults/figures.hpp"

#include <algorithm>
#include <cmath>

namespace rollcall::faults {

percentiles percentiles_of(std::vector<double> all) {
  if (all.empty()) return {};
  std::sort(all.begin(), all.end());
  auto at = [&](double part) {
    const auto rank = static_cast<std::size_t>(std::ceil(part * static_cast<double>(all.size())));
    return all[std::clamp<std::size_t>(rank, 1, all.size()) - 1];
  };
  return {at(.5), at(.9), at(.99), all.back()};
}

} // namespace rollcall::faults

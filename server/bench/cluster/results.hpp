// Prints the results.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <string>
#include <vector>

namespace rollcall::bench {

inline void print_figure(const std::string& name, double value) {
  fmt::print("{} {:.5f}\n", name, value);
  std::fflush(stdout);
}

/// Returns the value below which that part of the values lies.
inline double quantile(std::vector<double> x, double q) {
  std::sort(x.begin(), x.end());
  return x[std::min(x.size() - 1, static_cast<std::size_t>(q * static_cast<double>(x.size())))];
}

} // namespace rollcall::bench

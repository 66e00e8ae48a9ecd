// rollcall_sim --keys: claims and requests under faults. sim/key_runs.hpp describes the runs.
#pragma once

#include "sim/key_runs.hpp"
#include "sim/violation.hpp"
#include "tools/sim/arguments.hpp"
#include "tools/sim/canaries.hpp"

#include <iostream>

namespace rollcall::sim {

/// Returns the exit code.
inline int run_keys(const arguments& a) {
  const with_canary seeded_bug{a.canary};
  std::uint64_t passed = 0;
  for (std::uint64_t i = 0; i < count_of(a); ++i) {
    try {
      run_with_keys(seed_at(a, i), a.verbose ? &std::cout : nullptr);
      ++passed;
    } catch (const violation& broken) {
      std::cout << "rollcall_sim --keys --seed " << seed_at(a, i) << ": " << broken.what() << '\n';
    }
  }
  std::cout << passed << " passed, " << count_of(a) - passed << " failed\n";
  return passed == count_of(a) ? 0 : 1;
}

} // namespace rollcall::sim

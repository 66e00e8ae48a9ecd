// The modes of rollcall_sim that have runs of their own. Each function returns the exit code.
#pragma once

#include "test/sim/program/canaries.hpp"
#include "test/support/seed_search.hpp"

#include <iostream>

namespace rollcall::sim {

/// Calls `run(seed, story)` with the chosen bug, and then `report(seed, result)`.
template <class Run, class Report>
void for_each_seed(const arguments& a, Run run, Report report) {
  const auto run_one = [&](std::uint64_t i) {
    const with_canary seeded_bug{a.canary};
    return run(seed_at(a, i), a.verbose ? &std::cout : nullptr);
  };
  search_seeds(count_of(a), a.verbose ? 1 : a.threads, run_one, [&](auto i, const auto& result) {
    report(seed_at(a, i), result);
    std::cout.flush();
  });
}

int print_totals(std::uint64_t runs, std::uint64_t failed);
int run_cuts(const arguments&); ///< test/sim/mesh/cut_storms.hpp, or installations.hpp for --starts
int run_keys(const arguments&); ///< test/sim/scenarios/key_runs.hpp
int run_lines(const arguments&); ///< test/sim/scenarios/line_runs.hpp
int run_loads(const arguments&); ///< test/sim/scenarios/load_runs.hpp

} // namespace rollcall::sim

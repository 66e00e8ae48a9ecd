// The command line of rollcall_sim.
#pragma once

#include "sim/run.hpp"
#include "test/support/long_options.hpp"
#include "test/support/seed_search.hpp"
#include "test/sim/scenarios/stories.hpp"
#include "test/sim/program/canary_table.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::sim {

struct arguments {
  std::uint64_t from = 1;
  std::uint64_t seeds = 1000;
  std::vector<std::uint64_t> only; ///< --seed, any number of times; in place of --seeds
  bool verbose = false;
  bool shrink = false; ///< shrink the first failing run
  unsigned threads = default_threads;
  bool starts = false;                ///< installations that start and restart
  int (*mode)(const arguments&) = {}; ///< of modes.hpp; null: whole clusters
  bool canaries = false;              ///< print the table of all bugs
  std::size_t scale = 0;              ///< --scale: number of nodes; in place of seeds
  bug canary = bug::none;             ///< the bug that is built in
  const story* tale = nullptr;        ///< --story; in place of seeds
  sim::mix mix;
  std::string mix_text; ///< the options of the mix, to replay a seed
};

/// Return the seed of run i, and the number of runs.
inline std::uint64_t seed_at(const arguments& a, std::uint64_t i) {
  return a.only.empty() ? a.from + i : a.only[static_cast<std::size_t>(i)];
}
inline std::uint64_t count_of(const arguments& a) {
  return a.only.empty() ? a.seeds : a.only.size();
}

test::program_usage usage();
/// Throws test::bad_argument.
arguments read_arguments(const test::long_options&);

} // namespace rollcall::sim

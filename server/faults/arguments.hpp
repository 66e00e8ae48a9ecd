// The command line of rollcall_faults.
#pragma once

#include "faults/schedule.hpp"
#include "test/support/long_options.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::faults {

struct arguments {
  std::uint64_t seed = 1;
  std::uint64_t from_cycle = 0;
  std::uint64_t cycles = 20;
  milliseconds duration{0}; ///< if not 0: run cycles for this time
  std::uint64_t stalls = 0; ///< if not 0: only this number of stalls of 0.8 * down period
  bool detection = false;   ///< only check how soon a dead node is hidden
  std::string record;       ///< if set: only record incidents into this file
  int speed = 4;            ///< of the time in a recording
  int nodes = 8;
  int next_nodes = 0;
  double rate = 100;
  bool with_namespaces = false;
  bool tls = false;
  bool verbose = false;
  std::vector<fault_kind> kinds; ///< requested
  faults::periods periods;
  milliseconds patience{60'000};
  std::string program, next_program, keep;
  std::string replay; ///< the options that determine the schedule, without seed and cycles
};

test::program_usage usage();
/// Throws test::bad_argument.
arguments read_arguments(const test::long_options&);

} // namespace rollcall::faults

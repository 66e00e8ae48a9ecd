#include "tools/sim/lines.hpp"

#include "sim/line_runs.hpp"
#include "sim/violation.hpp"

#include <algorithm>
#include <iostream>

namespace rollcall::sim {

int run_lines(const arguments& a) {
  std::uint64_t failed = 0;
  transfer_cost highest;
  for (std::uint64_t i = 0; i < count_of(a); ++i) {
    const auto line = slow_line::drawn(seed_at(a, i));
    try {
      const auto cost = join_over_slow_line(line, a.verbose ? &std::cout : nullptr);
      highest = {std::max(highest.time, cost.time), std::max(highest.bytes, cost.bytes)};
    } catch (const violation& broken) {
      ++failed;
      std::cout << "seed " << line.seed << " (" << line.peers << " peers, " << line.shards
                << " shards, " << line.kbit_per_second << " kbit/s, round trip "
                << line.round_trip.count() << " ms, buffer " << line.buffer_time.count() << " ms, "
                << line.loss_percent << " % loss): failed: " << broken.what() << '\n';
    }
  }
  std::cout << "at most " << highest.time << " times the time and " << highest.bytes
            << " times the bytes that a line needs\n"
            << count_of(a) - failed << " passed, " << failed << " failed\n";
  return failed == 0 ? 0 : 1;
}

} // namespace rollcall::sim

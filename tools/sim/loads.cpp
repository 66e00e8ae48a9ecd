#include "tools/sim/loads.hpp"

#include "sim/load_runs.hpp"
#include "sim/violation.hpp"
#include "tools/sim/canaries.hpp"

#include <iostream>

namespace rollcall::sim {

int run_loads(const arguments& a) {
  const with_canary seeded_bug{a.canary};
  std::uint64_t failed = 0;
  for (std::uint64_t i = 0; i < count_of(a); ++i) {
    const auto load = steady_load::drawn(seed_at(a, i));
    try {
      run_under_load(load, a.verbose ? &std::cout : nullptr);
    } catch (const violation& broken) {
      ++failed;
      std::cout << "seed " << load.seed << " (" << load.nodes << " nodes, " << load.shards
                << " shards; " << load.updates << " updates, " << load.dispatches << " dispatches, "
                << load.visits << " visits and " << load.syncs << " syncs per second; a burst of "
                << load.burst << ", " << load.restarts << " restarts, a round trip of "
                << load.round_trip.count() << " us; a handler of " << load.handler.count()
                << " us, " << load.subscribers << " subscribers of up to "
                << load.subscriber.count() << " us): failed: " << broken.what() << '\n';
    }
  }
  std::cout << count_of(a) - failed << " passed, " << failed << " failed\n";
  return failed == 0 ? 0 : 1;
}

} // namespace rollcall::sim

// Measures a quiet cluster of 1,000 simulated nodes, and prints "NAME VALUE" for each result.
#include "test/sim/program/scale.hpp"

#include <iostream>

int main() {
  const auto costs = rollcall::sim::measure_quiet_cluster(rollcall::sim::most_scale);
  if (!costs) {
    std::cerr << "rollcall_scale_bench: a node has missed a join or the crash, or has reported a "
                 "live peer as down\n";
    return 1;
  }
  std::cout << "idle_bytes " << costs->idle_bytes_per_node_s << "\njoin_ms " << costs->join_ms
            << "\ncrash_ms " << costs->crash_ms << '\n';
}

// The scenarios. Each starts the nodes that it needs, and ends them.
#pragma once

#include "bench/cluster/results.hpp"

#include <cstdint>

namespace rollcall::bench {

struct sizes {
  std::int64_t burst = 10'000;
  std::int64_t late = 100'000;
  std::int64_t nodes = 100;
  std::int64_t crowd_joins = 200;
  std::int64_t crowd_seconds = 27; ///< three heartbeats of an idle node
  std::int64_t delay_percent = 100;
};

/// Joins at several rates, until `handle_diff` on other nodes, and bare CAF messages between them.
void delay_over_rate(const sizes&);
/// The program of a receiving node of that scenario, until its stdin ends.
int run_delay_peer();
/// Many joins on a, until b counts all.
void burst(const sizes&);
/// A node that starts late, until it counts all presences.
void late_join(const sizes&);
/// Many nodes: the mesh grows from one seed, is idle, sees joins, loses one node, then half of all
/// nodes, which come back.
void crowd(const sizes&);
/// The same without mass starts and failures, which can overload a host that runs all the nodes.
void quiet_crowd(const sizes&);

} // namespace rollcall::bench

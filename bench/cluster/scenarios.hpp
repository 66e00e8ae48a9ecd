// The scenarios. Each starts the nodes that it needs, and ends them.
#pragma once

#include "bench/cluster/results.hpp"

#include <cstdint>

namespace rollcall::bench {

struct sizes {
  std::int64_t joins = 500;
  std::int64_t burst = 10'000;
  std::int64_t late = 100'000;
  std::int64_t million = 1'000'000;
  std::int64_t changed = 1'000;
  std::int64_t idle_seconds = 10;
  std::int64_t kills = 60;
  std::int64_t deployed = 20'000;
  std::int64_t listeners = 1'000;
  std::int64_t nodes = 100;
  std::int64_t crowd_joins = 200;
  std::int64_t crowd_seconds = 27; ///< three heartbeats of an idle node
  std::int64_t delay_percent = 100;
};

/// Single joins on a, until b prints the diff; at random moments.
void propagation(const sizes&, results&);
/// Joins at several rates, until `handle_diff` on other nodes, and bare CAF messages between them.
void delay_over_rate(const sizes&, results&);
/// The program of a receiving node of that scenario, until its stdin ends.
int run_delay_peer();
/// Many joins on a, until b counts all.
void burst(const sizes&, results&);
/// A node that starts late, until it counts all presences.
void late_join(const sizes&, results&);
/// Three nodes with a million presences: join, update, leave, kill, idle, heal, late join.
void million(const sizes&, results&);
/// A replica with a million presences falls silent: hidden, shown again, dropped.
void down_and_back(const sizes&, results&);
/// Nodes are killed, until another node reports that their presences left.
void kill_seen(const sizes&, results&);
/// Eight nodes are drained and restarted in turn, while their keys are tracked elsewhere.
void deploy(const sizes&, results&);
/// One message to all actors of a topic on three nodes, until the last one has reported it.
void dispatch(const sizes&, results&);
/// Many nodes: the mesh grows from one seed, is idle, sees joins, loses one node, then half of all
/// nodes, which come back.
void crowd(const sizes&, results&);

} // namespace rollcall::bench

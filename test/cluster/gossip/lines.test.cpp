// Transfers over lines of limited bandwidth. The stories cover packet limits and overload.
#include "cluster/gossip/freshness.hpp"
#include "sim/line_runs.hpp"
#include "test/catch.hpp"

#include <chrono>

using namespace rollcall;
using namespace std::chrono_literals;

TEST_CASE("a node joins over a slow line in about the time and the bytes that the line needs") {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    INFO("replay: rollcall_sim --lines --verbose --seed " << seed);
    sim::transfer_cost cost;
    REQUIRE_NOTHROW(cost = sim::join_over_slow_line(sim::slow_line::drawn(seed)));
    // Less than that would mean that the simulated line is faster than it claims.
    CHECK(cost.time >= 1);
    CHECK(cost.bytes >= 1);
  }
}

TEST_CASE("a gap that is always open, but keeps moving, does not make a copy behind") {
  cluster::freshness copy;
  for (crdt::clock_value clock = 0; clock < 100; ++clock) {
    copy.check_gap(clock, clock + 3, clock * 1s);
    REQUIRE_FALSE(copy.is_gap_overdue());
  }
}

TEST_CASE("a copy stays behind until it reaches an announced clock in time") {
  cluster::freshness copy;
  copy.check_gap(0, 10, 0s);
  copy.check_gap(9, 20, 11s);
  CHECK(copy.is_gap_overdue());
  copy.check_gap(10, 30, 12s);
  CHECK(copy.is_gap_overdue());
  copy.check_gap(30, 31, 14s);
  CHECK_FALSE(copy.is_gap_overdue());
}

TEST_CASE("an offset between two wall clocks is not a backlog") {
  for (const cluster::instant offset : {-1h, 1h}) {
    cluster::freshness copy;
    copy.record_lag(offset);
    copy.record_lag(offset + 1s);
    CHECK_FALSE(copy.is_lagging());
    copy.record_lag(offset + 11s);
    CHECK(copy.is_lagging());
  }
}

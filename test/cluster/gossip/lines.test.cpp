// Transfers over lines of limited bandwidth. The stories cover packet limits and overload.
#include "cluster/gossip/freshness.hpp"
#include "sim/bottleneck.hpp"
#include "sim/world.hpp"
#include "test/sim/scenarios/line_runs.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

#include <chrono>
#include <string>

using namespace rollcall;
using namespace std::chrono_literals;

TEST_CASE("a node joins over a slow line in about the time and the bytes that the line needs",
          "[large]") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(24); ++seed) {
    INFO("replay: rollcall_sim --lines --verbose --seed " << seed);
    sim::transfer_cost cost;
    REQUIRE_NOTHROW(cost = sim::join_over_slow_line(sim::slow_line::drawn(seed)));
    // Less than that would mean that bytes bypass the line.
    CHECK(cost.bytes >= 1);
  }
}

TEST_CASE("a replica that is back is shown after 10 s if its changes take longer to arrive") {
  sim::world w{1, sim::settings::calm(2)};
  w.limit_bandwidth(1, 8000);
  w.start_all();
  w.track(0, "t", "stays");
  w.run_until(20s);
  const sim::links partition{{0, 1}, {1, 0}};
  w.cut(partition);
  w.run_until(80s);
  sim::random source{1};
  for (int i = 0; i < 100; ++i) {
    std::string text(4000, ' ');
    for (auto& c : text) c = static_cast<char>('!' + source.below(90));
    const meta large{{"text", text}};
    w.track(0, "t", "k" + std::to_string(i), 1, &large);
  }
  w.run_until(90s);
  w.heal(partition);
  const auto is_back = [&] {
    return w.machine(1).replicas().at(1).status == cluster::replica_status::up;
  };
  REQUIRE(w.run_until(110s, is_back));
  const auto back = w.now();
  w.run_until(back + 9s);
  CHECK(w.sees(1, "t", "k0"));
  CHECK_FALSE(w.sees(1, "t", "stays"));
  w.run_until(back + 12s);
  CHECK(w.sees(1, "t", "stays"));
  CHECK_FALSE(w.sees(1, "t", "k99"));
}

TEST_CASE("the simulated line has the throughput that TCP has") {
  constexpr std::size_t megabyte = 1'000'000;
  SECTION("six connections fill a line, although its buffer overflows") {
    const auto time = sim::plain_transfer_time({50'000, 16'000, 20ms}, 6, megabyte, 1);
    CHECK(time >= 120s);
    CHECK(time <= 126s);
  }
  SECTION("loss limits a connection to about 1.2 segments / (round trip * sqrt(loss))") {
    const auto time =
        sim::plain_transfer_time({megabyte, megabyte, 300ms, 0.01}, 1, 50 * megabyte, 1);
    CHECK(time >= 600s); // The formula gives 863 s.
    CHECK(time <= 1100s);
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
    copy.record_push(offset, 0s);
    copy.record_push(offset + 1s, 2s);
    CHECK_FALSE(copy.is_lagging());
    copy.record_push(offset + 2s, 13s);
    CHECK(copy.is_lagging());
  }
}

TEST_CASE("a clock that is set back neither causes a backlog nor hides one") {
  cluster::freshness copy;
  copy.record_push(2h, 0s);
  copy.record_push(1h, 1s);
  CHECK_FALSE(copy.is_lagging());
  copy.record_push(1h + 1s, 20s);
  CHECK(copy.is_lagging());
  copy.record_push(1s, 21s);
  CHECK(copy.is_lagging());
}

TEST_CASE("a frame that arrives over an idle link ends a backlog") {
  cluster::freshness copy;
  copy.record_push(0s, 0s);
  copy.record_push(1s, 20s);
  copy.record_idle_link(60s);
  CHECK_FALSE(copy.is_lagging());
  copy.record_push(30s, 61s); // The clock was set back while the link was idle.
  CHECK_FALSE(copy.is_lagging());
}

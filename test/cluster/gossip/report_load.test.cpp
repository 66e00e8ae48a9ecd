#include "cluster/gossip/report_load.hpp"

#include "sim/load_runs.hpp"
#include "test/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

TEST_CASE("report_load: it is high while reports take over a tenth of the time") {
  report_load load;
  instant now{0};
  const auto is_high_with = [&](std::chrono::microseconds cost_per_ms) {
    for (int i = 0; i < 1000; ++i, ++now) load.record({now, now + cost_per_ms});
    return load.is_high(now);
  };
  CHECK_FALSE(is_high_with(90us));
  CHECK(is_high_with(120us));
  CHECK(is_high_with(1000us));
  CHECK_FALSE(load.is_high(now + 100ms));
}

TEST_CASE("report_load: one long report is no load") {
  report_load load;
  load.record({0s, 5s, 10'000, 500});
  CHECK_FALSE(load.is_high(5s));
}

TEST_CASE("report_load: a handler and a subscriber that keep up get each change at once") {
  const auto worst =
      sim::run_under_load({.updates = 2000, .dispatches = 500, .handler = 10us, .subscribers = 1});
  CHECK(worst.diffs >= worst.changes);
  CHECK(worst.age < 1ms);
  CHECK(worst.dispatch < 1ms);
}

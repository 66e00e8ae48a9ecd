// The propagation lag: wall clocks are passed in, so each value is known exactly.
#include "cluster/gossip/gossip.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/gossip/others.hpp"
#include "test/system/regression/pair.hpp"

#include <bit>
#include <numeric>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t year_2025_us = 1'735'689'600'000'000;

std::uint64_t count(const tracker_stats& s) {
  return std::accumulate(s.lag.begin(), s.lag.end(), std::uint64_t{0});
}

/// Returns two linked machines. `a_ahead`: how far a's wall clock is ahead of b's.
regression::net with_wall_clocks(instant a_ahead = 0ms) {
  const auto wall = instant{year_2025_us / 1000} + 1h;
  regression::net n{{.max_frames_per_second = 500}}; // The window is always 25 ms.
  n.wall_clocks = {{"a", wall + a_ahead}, {"b", wall}};
  n.start("a", {1, 1});
  n.start("b", {1, 1});
  n.link();
  n.deliver();
  REQUIRE(n.at("a").replicas().size() == 2);
  REQUIRE(n.at("b").replicas().size() == 2);
  return n;
}

} // namespace

TEST_CASE("lag: the time from a change to the diff on another node is measured once", "[lag]") {
  auto n = with_wall_clocks();
  n.now = 1000ms;
  n.track("a", "ada");
  const auto frame = n.take();
  n.now = 1037ms;
  CHECK_FALSE(n.pass(frame).reports.empty());
  CHECK(count(n.at("b").stats()) == 1);
  CHECK(n.at("b").stats().lag[std::bit_width(37u)] == 1); // 32 to 63 ms
  CHECK(n.at("b").stats().lag_sum_ms == 37);
  CHECK(n.at("b").stats().longest_lag_ms == 37);
  CHECK(n.at("b").stats().lags_negative == 0);
  n.now = 1500ms;
  n.pass(frame); // a duplicate brings nothing
  CHECK(count(n.at("b").stats()) == 1);
  CHECK(count(n.at("a").stats()) == 0); // one's own changes have no lag
}

TEST_CASE("lag: a frame is as old as the oldest change that was gathered in it", "[lag]") {
  auto n = with_wall_clocks();
  n.now = 1000ms;
  n.track("a", "first"); // goes out at once
  n.deliver("a", "b");
  n.now = 1005ms;
  n.track("a", "ada");
  CHECK(n.under_way.empty());
  n.now = 1020ms;
  n.track("a", "bob");
  CHECK(n.under_way.empty());
  n.now = 1025ms;
  n.flush("a");
  n.now = 1030ms;
  CHECK(n.deliver("a", "b").reports.size() == 1);
  CHECK(n.at("b").stats().lag_sum_ms == 25);
  n.now = 1100ms;
  n.track("a", "cyd");
  n.now = 1107ms;
  n.deliver("a", "b"); // what was sent is not counted again
  CHECK(n.at("b").stats().lag_sum_ms == 32);
}

TEST_CASE("lag: a change stamped by a clock ahead of ours counts as 0 ms and as negative",
          "[lag]") {
  auto n = with_wall_clocks(5s);
  n.now = 1000ms;
  n.track("a", "ada");
  n.now = 1037ms;
  CHECK_FALSE(n.deliver("a", "b").reports.empty());
  CHECK(n.at("b").stats().lag[0] == 1);
  CHECK(n.at("b").stats().lag_sum_ms == 0);
  CHECK(n.at("b").stats().lags_negative == 1);
}

TEST_CASE("lag: no change counts for more than a day", "[lag]") {
  auto n = with_wall_clocks(-48h);
  n.now = 1000ms;
  n.track("a", "ada");
  CHECK_FALSE(n.deliver("a", "b").reports.empty());
  CHECK(n.at("b").stats().lag.back() == 1);
  CHECK(n.at("b").stats().longest_lag_ms == 24 * 3600 * 1000);
}

TEST_CASE("lag: a wall clock that was set takes effect with the next tick", "[lag]") {
  auto n = with_wall_clocks();
  n.wall_clocks["a"] -= 10s;
  n.now = 1500ms;
  n.give("a", tick{n.wall_us("a")});
  n.deliver("a", "b");
  n.now = 2000ms;
  n.track("a", "ada");
  n.now = 2001ms;
  n.deliver("a", "b");
  CHECK(n.at("b").stats().lag_sum_ms == 10'001);
}

TEST_CASE("lag: changes that were lost and pulled are not measured", "[lag]") {
  auto n = with_wall_clocks();
  n.now = 1000ms;
  n.track("a", "ada");
  n.under_way.clear(); // lost
  n.now = 1500ms;
  n.give("a", tick{n.wall_us("a")});
  n.deliver("a", "b");
  n.deliver("b", "a"); // the pull
  CHECK_FALSE(n.deliver("a", "b").reports.empty());
  CHECK(count(n.at("b").stats()) == 0);
}

TEST_CASE("lag: without a wall clock nothing is stamped and nothing is measured", "[lag]") {
  tracker_options o;
  gossip a{{"a", {1, 1}}, o, 0ms, 1500ms}, b{{"b", {1, 1}}, o, 0ms, 1500ms};
  a.step(link_up{"b"}, 0ms);
  for (const auto& f : b.step(link_up{"a"}, 0ms).frames) a.step(frame_in{*f.bytes}, 0ms);
  const auto did = a.step(op_track{"room", "ada", 1, empty_meta}, 1000ms);
  REQUIRE(did.frames.size() == 1);
  CHECK(decode(*did.frames[0].bytes, limits{}).frame.oldest_change_ms == 0);
  CHECK_FALSE(b.step(frame_in{*did.frames[0].bytes, "a", year_2025_us}, 1001ms).reports.empty());
  CHECK(count(b.stats()) == 0);
}

TEST_CASE("lag: clocks that differ by rounding do not count as negative", "[lag]") {
  auto n = with_wall_clocks(2ms);
  n.now = 1000ms;
  n.track("a", "ada");
  n.deliver("a", "b");
  CHECK(n.at("b").stats().lag[0] == 1);
  CHECK(n.at("b").stats().lags_negative == 0);
}

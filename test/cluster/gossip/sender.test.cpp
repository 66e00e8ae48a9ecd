// When changes leave.
#include "test/catch.hpp"
#include "test/cluster/gossip/running_cluster.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

TEST_CASE("flush: four nodes send each of 5,000 changes per second at once") {
  running_cluster w{sim::settings::calm(4)};
  w.weather = {.delay = 0ms, .exact = true};
  CHECK(w.load(5, 1ms, 300ms) >= 3 * 1500);
  CHECK(w.machine(1).stats().longest_lag_ms == 0);
}

TEST_CASE("flush: changes are collected while a peer has no credit") {
  running_cluster w{sim::settings::calm(2)};
  w.pause(1, 500ms);
  CHECK(w.load(1, 1ms, 500ms) <= credit + 21);
  w.pass(2 * max_lag);
  CHECK(w.load(1, 1ms, 100ms) >= 100);
}

TEST_CASE("flush: a long round trip alone opens no window") {
  running_cluster w{sim::settings::calm(2)};
  w.weather = {.delay = 75ms, .exact = true};
  CHECK(w.load(1, 10ms, 3s) >= 300);
}

TEST_CASE("flush: a burst is batched once it has used the credit") {
  running_cluster w{sim::settings::calm(2)};
  CHECK(w.load(200, 10ms, 10ms) <= credit);
}

TEST_CASE("flush: beyond a few peers, max_frames_per_second applies") {
  running_cluster w{sim::settings::calm(11)};
  CHECK(w.load(1, 1ms, 1ms) == 10); // The second change after a quiet time does not wait.
  const auto frames = w.load(1, 1ms, 1s);
  CHECK((frames >= 1000 && frames <= 1020));
}

TEST_CASE("flush: options that ask for more batching apply at any load") {
  auto settings = sim::settings::calm(2);
  SECTION("flush_interval") { settings.options.flush_interval = 100ms; }
  SECTION("max_frames_per_second") { settings.options.max_frames_per_second = 10; }
  CHECK(running_cluster{settings}.load(1, 20ms, 1s) <= 12);
}

TEST_CASE("flush: a slow link queues little more than the credit") {
  running_cluster w{sim::settings::calm(2)};
  w.limit_bandwidth(1, 8000);
  w.load(1, 2ms, 30s);
  CHECK(w.machine(1).stats().longest_lag_ms < 1500);
}

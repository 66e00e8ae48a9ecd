#include "cluster/gossip/flush_pacer.hpp"

#include "test/catch.hpp"
#include "test/cluster/gossip/running_cluster.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

// -- the flush window ---------------------------------------------------------

TEST_CASE("flush: four nodes send each of 5,000 changes per second at once") {
  running_cluster w{sim::settings::calm(4)};
  w.weather = {.delay = 0ms, .exact = true};
  CHECK(w.load(5, 1ms, 300ms) >= 3 * 1500);
  CHECK(w.machine(1).stats().longest_lag_ms == 0);
}

TEST_CASE("flush: a longer round trip opens the window at a high rate only") {
  running_cluster w{sim::settings::calm(2)};
  w.weather = {.delay = 2ms, .exact = true};
  CHECK(w.load(1, 2ms, 600ms) >= 300);
  CHECK(w.load(2, 1ms, 400ms) < 100);
}

TEST_CASE("flush: a few late acknowledgements do not open the window") {
  running_cluster w{sim::settings::calm(2)};
  w.weather = {.delay = 0ms, .exact = true};
  w.load(5, 1ms, 100ms);
  w.weather = {.delay = 2ms, .exact = true};
  CHECK(w.load(5, 1ms, 40ms) >= 200);
}

TEST_CASE("flush: the window grows with the rate, and closes again") {
  running_cluster w{sim::settings::calm(2)};
  w.load(7, 1ms, 200ms);
  const auto medium = w.load(7, 1ms, 200ms);
  CHECK((medium > 10 && medium < 20));
  w.load(50, 1ms, 100ms);
  CHECK(w.load(50, 1ms, 200ms) <= 10);
  w.load(1, 2ms, 200ms);
  CHECK(w.load(1, 2ms, 200ms) >= 100);
}

TEST_CASE("flush: a burst is batched before the average rate has risen") {
  running_cluster w{sim::settings::calm(2)};
  CHECK(w.load(200, 10ms, 10ms) <= 17);
}

TEST_CASE("flush: the window grows with the number of peers") {
  flush_pacer pacer{tracker_options{}};
  pacer.count_changes(500, 1s);
  CHECK(pacer.window(6) == 0ms);
  CHECK(pacer.window(9) == 25ms);
  pacer.count_changes(1, 1min);
  CHECK(pacer.window(24) == 0ms);
  CHECK(pacer.window(99) == 99ms);
}

TEST_CASE("flush: options that ask for more batching apply at any load") {
  auto settings = sim::settings::calm(2);
  SECTION("flush_interval") { settings.options.flush_interval = 100ms; }
  SECTION("max_frames_per_second") { settings.options.max_frames_per_second = 10; }
  CHECK(running_cluster{settings}.load(1, 20ms, 1s) <= 12);
}

TEST_CASE("flush: a slow link carries about as many bytes as with a fixed window") {
  const auto bytes_with = [](instant flush_interval) {
    auto settings = sim::settings::calm(2);
    settings.options.flush_interval = flush_interval;
    running_cluster w{settings};
    w.limit_bandwidth(1, 8000);
    w.load(1, 2ms, 30s);
    CHECK(w.machine(1).stats().longest_lag_ms < 1500);
    return static_cast<double>(w.bytes_carried_to(1));
  };
  CHECK(bytes_with(25ms) < 1.1 * bytes_with(26ms) * 26 / 25);
}

TEST_CASE("flush: a busy peer gets the full window until its request expires") {
  REQUIRE(default_flush_window == tracker_options{}.flush_interval);
  running_cluster w{sim::settings::calm(2)};
  frame request;
  request.from = w.machine(1).self();
  request.busy = true;
  w.give(0, frame_in{encode(request)});
  CHECK(w.load(1, 2ms, ack_timer::busy_period) <= 21);
  w.pass(default_flush_window);
  CHECK(w.load(1, 2ms, 100ms) >= 50);
}

// -- pushes -------------------------------------------------------------------

TEST_CASE("push: all shards together send about a thousand frames per second for dispatches") {
  const int shards = GENERATE(1, 4);
  auto settings = batching(2);
  settings.options.pool_size = static_cast<std::size_t>(shards);
  gossip machine{{"a", {1, 1}}, settings.options, 0ms, 1500ms};
  const std::vector<std::string> to{"b"};
  machine.step(link_up{"b"}, 0ms);
  std::size_t frames = 0;
  for (int i = 0; i < 5000; ++i) {
    const instant now{i / 5};
    machine.count_other_changes(settings.options.pool_size - 1);
    machine.step(op_track{"t", std::to_string(i), 1, meta{}.bytes()}, now);
    const auto did = machine.step(op_push{to}, now);
    frames += did.frames.size() * settings.options.pool_size;
    if (machine.has_unsent_changes()) REQUIRE(did.wake_at.value() <= now + default_flush_window);
  }
  CHECK((frames > 1000 && frames < 1200));
}

TEST_CASE("push: rare pushes to a slow peer are allowed, and do not use the budget of the others") {
  flush_pacer pacer{tracker_options{}};
  for (instant now{0}; now < 3s; now += 300ms) {
    CHECK(pacer.try_push_to_slow(now));
    CHECK_FALSE(pacer.try_push_to_slow(now + 1ms));
    CHECK(pacer.try_push(1, now + 1ms));
  }
}

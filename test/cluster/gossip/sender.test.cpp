// When changes leave.
#include "test/cluster/gossip/running_cluster.hpp"
#include "test/support/catch.hpp"
#include "test/system/regression/pair.hpp"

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

TEST_CASE("flush: the rest of a burst leaves when the credit returns") {
  const int peers = GENERATE(1, 2, 3);
  running_cluster w{sim::settings::calm(peers + 1)};
  w.weather = {.delay = 1ms, .exact = true};
  for (int burst = 0; burst < 3; ++burst, w.pass(100ms)) {
    const auto before = w.heartbeats();
    std::string last;
    for (int i = 0; i < 100; ++i) last = w.join(0);
    w.pass(5ms);
    for (int peer = 1; peer <= peers; ++peer) CHECK(w.sees(peer, "t", last));
    CHECK((w.heartbeats() - before) / static_cast<unsigned>(peers) <= credit + 3);
  }
}

TEST_CASE("flush: 20,000 changes per second share frames without waiting for the window") {
  running_cluster w{sim::settings::calm(2)};
  w.weather = {.delay = 1ms, .exact = true};
  CHECK(w.load(20, 1ms, 200ms) <= credit + 200);
  CHECK(w.machine(1).stats().longest_lag_ms <= 4);
  w.load(5, 1ms, 2 * max_lag);
  CHECK(w.load(5, 1ms, 20ms) >= 100); // At a lower rate, each change leaves at once again.
}

TEST_CASE("flush: a paused peer gets batches, and does not delay the others") {
  const int peers = GENERATE(2, 3);
  const auto step = GENERATE(1ms, 7ms);
  running_cluster w{sim::settings::calm(peers + 1)};
  w.weather = {.delay = 1ms, .exact = true};
  const auto frames_in = [&](int node, frame_kind kind) {
    return w.machine(node).stats().frames_in[static_cast<std::size_t>(kind)];
  };
  const auto heartbeats = frames_in(1, frame_kind::heartbeat);
  const auto pulls = frames_in(0, frame_kind::pull);
  w.pause(1, 500ms);
  for (const auto end = w.now() + 500ms; w.now() < end; w.pass(step)) w.join(0);
  w.pass(2 * max_lag);
  CHECK(w.agreed());
  CHECK(w.machine(2).stats().longest_lag_ms <= 6);
  CHECK(frames_in(1, frame_kind::heartbeat) - heartbeats <= credit + 25);
  CHECK(frames_in(0, frame_kind::pull) == pulls);
}

TEST_CASE("flush: max_frames_per_second also applies beside a paused peer") {
  running_cluster w{sim::settings::calm(GENERATE(6, 11))};
  w.pause(1, 1s);
  CHECK(w.load(1, 1ms, 1s) <= 1030);
}

TEST_CASE("flush: op_flush also reaches a peer that the timer leaves waiting") {
  regression::net n;
  for (const auto* name : {"a", "b", "c"}) n.start(name, {1, 1});
  n.link();
  n.run_for(5s);
  for (std::size_t i = 0; i <= credit; ++i) n.track("a", std::to_string(i));
  for (const auto& sent : n.take("a", "b")) n.pass(sent);
  for (const auto& ack : n.take("b", "a")) n.pass(ack);
  n.now += 2ms;
  const bool flushes = GENERATE(false, true);
  n.give("a", flushes ? event{op_flush{}} : event{timer_due{}});
  CHECK(n.take("a", "b").size() == 1);
  CHECK(n.take("a", "c").size() == credit + (flushes ? 1 : 0));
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

TEST_CASE("flush: a third node keeps a user who joins a new node just before leaving the old one") {
  running_cluster w{sim::settings::calm(3)};
  w.weather = {.delay = 1ms, .exact = true};
  std::vector<std::string> users(300);
  for (auto& user : users) user = w.join(0);
  w.pass(1s);
  const auto step = GENERATE(1ms, 15ms);
  for (const auto& user : users) {
    w.track(1, "t", user);
    w.pass(step);
    w.untrack(0, "t", user);
    CHECK_FALSE(w.run_until(w.now() + 5ms, [&] { return !w.sees(2, "t", user); }));
  }
}

TEST_CASE("flush: a caller that alternates between track and sync waits only for the network") {
  running_cluster w{sim::settings::calm(2)};
  w.weather = {.delay = 1ms, .exact = true};
  for (std::uint64_t turn = 1; turn <= 300; ++turn) {
    const auto key = w.join(0);
    w.sync(0, 5s);
    REQUIRE(w.run_until(w.now() + 4ms, [&] { return w.count().synced == turn; }));
    CHECK(w.sees(1, "t", key));
  }
}

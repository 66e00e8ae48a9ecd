// How long dispatches and syncs take. The simulation checks what they show (S18 and S19).
#include "cluster/gossip/dispatch_order.hpp"
#include "test/cluster/gossip/running_cluster.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

// -- dispatch -----------------------------------------------------------------

TEST_CASE("dispatch: the changes of all shards travel with the message") {
  running_cluster w{batching(2, 3)};
  for (int i = 0; i < 20; ++i) w.join(0, "t" + std::to_string(i));
  w.dispatch(0, "service", 1);
  w.pass(1ms);
  CHECK(w.count().delivered == 1);
  CHECK(w.seen_of(1, 0) == 20);
}

TEST_CASE("dispatch: a message to one of many peers does not end the window of the others") {
  running_cluster w{batching(6)};
  w.join(0);
  const auto key = w.join(0);
  const auto before = w.heartbeats();
  for (int i = 0; i < 3; ++i) {
    w.dispatch(0, "service", 1);
    w.pass(1ms);
  }
  CHECK(w.count().delivered == 3);
  CHECK(w.heartbeats() == before + 1);
  CHECK_FALSE(w.sees(2, "t", key));
}

TEST_CASE("dispatch: the last message of a node that shuts down is not held") {
  running_cluster w{batching(2, 3)};
  for (int i = 0; i < 20; ++i) w.join(0, "t" + std::to_string(i));
  w.dispatch(0, "service", 1);
  w.stop(0, true);
  w.pass(1ms);
  CHECK(w.count().delivered == 1);
}

TEST_CASE("dispatch: changes that do not arrive delay one message, and only of their node") {
  running_cluster w{sim::settings::calm(3)};
  const auto delivered_after = [&](int sender, instant time) {
    w.dispatch(sender, "service", 1);
    w.pass(time);
    return w.count().delivered;
  };
  w.weather.loss = 1;
  w.join(0);
  CHECK(delivered_after(0, dispatch_order::max_hold - 10ms) == 0);
  CHECK(delivered_after(2, 1ms) == 1);
  CHECK(delivered_after(0, 20ms) == 3);
  CHECK(delivered_after(0, 1ms) == 4);
  // Once the changes have arrived, messages are held again.
  w.weather.loss = 0;
  w.pass(15s);
  w.weather.loss = 1;
  w.join(0);
  CHECK(delivered_after(0, 1s) == 4);
}

// -- sync ---------------------------------------------------------------------

TEST_CASE("sync: it takes one round trip") {
  running_cluster w{batching(5)};
  for (std::uint64_t round = 1; round <= 3; ++round) {
    for (int node = 0; node < 10; ++node) w.join(node / 2);
    w.sync(0, 1s);
    w.pass(2ms);
    CHECK(w.count().synced == 4 * round);
    CHECK(w.seen_of(0, 4) == 2 * round);
    CHECK(w.seen_of(4, 0) == 2 * round);
  }
}

TEST_CASE("sync: it repairs frames that were lost before it") {
  running_cluster w{sim::settings::calm(2)};
  w.weather.loss = 1;
  w.join(0);
  w.join(1);
  w.weather.loss = 0;
  w.sync(0, 200ms);
  w.pass(200ms);
  CHECK(w.count().synced == 1);
}

TEST_CASE("sync: a peer that has no room for our presences is not synced") {
  auto settings = sim::settings::calm(2);
  settings.options.limits.max_presences = 3;
  running_cluster w{settings};
  for (int i = 0; i < 4; ++i) w.join(i / 2);
  w.sync(0, 4s);
  w.pass(4s);
  CHECK(w.count().sync_timeouts == 1);
}

TEST_CASE("sync: many calls share their round trips") {
  running_cluster w{sim::settings::calm(2)};
  const auto before = w.heartbeats();
  for (int i = 0; i < 100; ++i) w.sync(0, 1s);
  w.pass(4ms);
  CHECK(w.count().synced == 100);
  CHECK(w.heartbeats() == before + 2);
}

TEST_CASE("sync: a silent peer times out, and a peer that shuts down does not") {
  running_cluster w{sim::settings::calm(4)};
  w.pause(1, 10s);
  w.stop(2, true);
  for (std::uint64_t round = 1; round <= 2; ++round) {
    w.sync(0, 250ms);
    w.pass(249ms);
    CHECK(w.count().synced == round - 1);
    w.pass(1ms);
    CHECK(w.count().synced == round);
    CHECK(w.count().sync_timeouts == round);
  }
}

TEST_CASE("sync: open syncs are limited") {
  gossip machine{{"a", {1, 1}}, {}, 0ms, 1500ms};
  constexpr std::size_t peers = 1024;
  for (std::size_t i = 0; i < peers; ++i) machine.step(link_up{std::to_string(i)}, 1ms);
  for (std::size_t i = 0; i < max_sync_waits / peers; ++i) machine.step(op_sync{1s}, 1ms);
  CHECK(machine.step(op_sync{1s}, 1ms).code == errc::limit_reached);
  CHECK(machine.step(timer_due{}, 2s).synced.size() == max_sync_waits / peers);
  CHECK(machine.step(op_sync{1s}, 2s).code == errc::none);
}

// -- presences that only the peers have -----------------------------------------

TEST_CASE("a new node waits for the presences of a crashed node that its peers still show") {
  auto how = batching(3);
  how.options.link_grace = 20s;
  running_cluster w{how};
  w.track(0, "t", "ada");
  w.track(0, "t", "bob");
  w.pass(2s);
  w.stop(0, false);
  w.pass(10ms);
  w.start(0);
  w.pass(10ms);
  const auto done_within = [&](instant time) {
    w.has_drained(0);
    return w.run_until(w.now() + time, [&] { return w.has_drained(0); });
  };
  w.track(1, "t", "ada");
  CHECK_FALSE(done_within(10s));
  SECTION("until they have moved") {
    w.track(2, "t", "bob");
    CHECK(done_within(210ms));
    CHECK(w.sees(0, "t", "bob"));
  }
  SECTION("until they have expired") {
    CHECK_FALSE(done_within(9s));
    CHECK(done_within(1200ms));
  }
}

TEST_CASE("a new node does not wait for a drain whose presences it has") {
  running_cluster w{sim::settings::calm(3)};
  w.join(1);
  w.drain(1, 40s);
  w.stop(0, true);
  w.pass(10ms);
  w.start(0);
  w.pass(10ms);
  if (GENERATE(true, false)) w.stop(1, true);
  CHECK_FALSE(w.has_drained(0));
  w.pass(4ms);
  CHECK(w.has_drained(0));
}

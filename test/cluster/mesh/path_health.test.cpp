// Paths on which links connect, but do not last.
#include "cluster/mesh/path_health.hpp"

#include "test/sim/mesh/narrow_paths.hpp"
#include "test/sim/mesh/world.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

TEST_CASE("a link whose path drops large packets is relayed, and is direct again afterwards") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(200); ++seed) {
    INFO("seed " << seed);
    REQUIRE(narrow_path_run(seed) == std::string{});
  }
}

TEST_CASE("without a relay, a failing path is dialed at once, so nobody is hidden") {
  world w{1};
  const auto with_relays = [](options& config) { config.passages = true; };
  auto& a = w.start("a", 0, {}, with_relays);
  w.start("b", 1, {0}, with_relays);
  w.run(30s);
  w.drop_large_packets(0, 1);
  w.run(2min);
  CHECK(a.machine->stats().links_lost >= 10);
  CHECK(a.gaps.at("b") < 3s);
  CHECK(a.machine->peers().front().warning.contains("MTU"));
}

TEST_CASE("a node that pauses again and again has its direct links back in time") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    INFO("seed " << seed);
    world w{seed};
    w.collision_percent = 0;
    std::vector<life*> nodes;
    for (const char* name : {"a", "b", "c"})
      nodes.push_back(&w.start(name, nodes.size(), {0}, [](options& x) { x.passages = true; }));
    w.run(10s);
    auto& paused = *nodes[seed % nodes.size()];
    for (int round = 0; round < 4; ++round) {
      INFO("round " << round);
      w.pause(paused);
      w.run(6400ms);
      w.break_connections(100); // Its peers have closed theirs.
      w.run(50ms);
      w.resume(paused);
      w.run(1s);
      REQUIRE(w.full_mesh());
      REQUIRE(paused.via.empty());
    }
    w.run(5s);
    CHECK(paused.warnings.empty());
    for (const auto* node : nodes)
      for (const auto& text : node->warnings)
        CHECK(!text.contains("link to " + paused.config.node));
  }
}

TEST_CASE("random pauses and a crash are never blamed on the network") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(300); ++seed) {
    INFO("seed " << seed);
    world w{seed};
    std::vector<life*> nodes(2 + w.pick(3));
    for (std::size_t i = 0; i < nodes.size(); ++i)
      nodes[i] = &w.start("n" + std::to_string(i), i, {0}, [](options& x) { x.passages = true; });
    REQUIRE(w.run_until([&] { return w.full_mesh(); }, 30s));
    auto& victim = *nodes[w.pick(nodes.size())];
    for (auto pauses = 1 + w.pick(4); pauses > 0; --pauses) {
      w.pause(victim);
      w.run(millis{3000 + w.pick(20'000)});
      w.resume(victim);
      w.run(millis{1000 + w.pick(8000)});
    }
    w.kill(victim);
    w.run(20s);
    for (const auto* node : nodes)
      for (const auto& text : node->warnings) CHECK(!text.contains("keeps failing"));
  }
}

TEST_CASE("connections that keep being closed are reported, but not as a problem of the MTU") {
  world w{1};
  auto& a = w.start("a", 0, {});
  w.start("b", 1, {0});
  for (int i = 0; i < 5; ++i) {
    w.run(8s);
    w.break_connections(100);
  }
  REQUIRE(a.warnings.size() == 1);
  CHECK(a.warnings[0].contains("its connections are closed"));
}

TEST_CASE("attempts that lose a race are only reported if that keeps happening") {
  options config;
  config.node = "a";
  config.seeds = {world::address_of(1)};
  membership machine{config, 0ms};
  std::vector<bool> reported;
  for (millis now = 0ms; reported.size() < 4; now += 100ms)
    for (const auto& todo : machine.step(tick{}, now))
      if (const auto* x = std::get_if<dial>(&todo))
        reported.push_back(
            !machine.step(dial_failed{x->id, "crossed", errc::unreachable, true}, now).empty());
  CHECK(reported == std::vector<bool>{false, false, false, true});
}

TEST_CASE("a pause does not make a node forget that a path drops large packets") {
  world w{1};
  auto& a = w.start("a", 0, {});
  w.start("b", 1, {0});
  w.run(30s);
  w.drop_large_packets(0, 1);
  w.run(2min);
  const auto blames_path = [&] { return a.machine->peers().front().warning.contains("MTU"); };
  REQUIRE(w.run_until([&] { return a.links.contains("b"); }, 10s));
  REQUIRE(blames_path());
  w.pause(a);
  w.run(6400ms);
  w.break_connections(100);
  w.resume(a);
  w.run(1s);
  CHECK(blames_path());
}

TEST_CASE("only links that die young, one after the other, make a path failing") {
  const failure_times times;
  path_health path;
  const auto fail_at = [&](millis age) { path.record_failure(age, times.silence, times); };
  fail_at(6s);
  fail_at(1min);
  fail_at(6s);
  for (int i = 0; i < 6; ++i) fail_at(100ms);
  CHECK_FALSE(path.is_failing());
  CHECK(path.next_retry_delay(times) == 0s);
  fail_at(6s);
  CHECK(path.next_retry_delay(times) == 30s);
  fail_at(5min); // The path worked until the next large frame.
  fail_at(6s);
  CHECK(path.next_retry_delay(times) == 1min);
  CHECK(path.next_retry_delay(times) == 1min); // Only the relay has changed.
  for (int i = 0; i < 20; ++i) {
    fail_at(6s);
    path.next_retry_delay(times);
  }
  CHECK(path.next_retry_delay(times) == times.max_path_backoff);
  fail_at(times.stable_link);
  CHECK_FALSE(path.is_failing());
  for (int i = 0; i < 16; ++i) fail_at(100ms);
  CHECK(path.next_retry_delay(times) == 30s);
}

TEST_CASE("a graceful shutdown is no lost link, and a crash is one") {
  world w{1};
  auto& a = w.start("a", 0, {1, 2});
  auto& b = w.start("b", 1, {0});
  auto& c = w.start("c", 2, {0});
  const auto state_of = [&](const std::string& name) {
    for (const auto& contact : a.machine->contacts())
      if (contact.name == name) return contact.state;
    return contact_state::untried;
  };
  CHECK(a.machine->contacts().front().state == contact_state::untried);
  w.run(10s);
  CHECK(state_of("b") == contact_state::linked);
  const auto lost_before = a.machine->stats().links_lost;
  w.leave(b);
  w.run(10s);
  CHECK(a.machine->stats().links_lost == lost_before);
  CHECK(state_of("b") == contact_state::left);
  w.kill(c);
  w.run(10s);
  CHECK(a.machine->stats().links_lost == lost_before + 1);
  CHECK(state_of("c") == contact_state::unreachable);
}

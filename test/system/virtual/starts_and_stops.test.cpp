// What "ready" and "stopped" promise, with real nodes on virtual time.
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

#include <caf/actor_registry.hpp>

#include <optional>
#include <sstream>

namespace starts_and_stops {

using namespace fixture;
using namespace rollcall;

struct node_addresses {
  std::map<std::string, caf::actor_id, std::less<>> ids;
};

struct nodes : node_addresses, testing::cluster {
  explicit nodes(std::size_t count, const limits& chosen = {}, std::uint64_t seed = 1)
      : cluster{
            seed, count, [this, chosen](caf::actor_system& sys, const cluster_options& options) {
              const auto actor = sys.spawn<node_impl>(options);
              sys.registry().put(ids[options.node_name] = actor.id(), actor);
              sys.spawn<tracker_impl>(tracker_options{.name = "lobby", .limits = chosen}, actor);
            }} {}
  tracker on(std::string_view name) { return *find_tracker(system(name), "lobby"); }
  cluster_node node(std::string_view name) {
    return *find_node(system(name).registry().get<node_actor>(ids.find(name)->second));
  }
  bool has_traced(std::string_view text) const { return trace().contains(text); }
  std::string missing(std::string_view name, millis limit) {
    const auto ready = wait_until_ready(on(name), node(name), limit);
    return ready ? "" : text_of(ready.error());
  }
};

TEST_CASE("a node that all peers keep out is not ready until one has room, and says so once") {
  nodes net{3, {.max_replicas = 1}};
  net.crash("c");
  net.advance(10s);
  net.start("c");
  net.advance(0s);
  CHECK(net.missing("c", 30s).contains("max_replicas"));
  CHECK_FALSE(net.missing("c", 30s).empty());
  std::size_t warnings = 0;
  std::istringstream trace{net.trace()};
  for (std::string line; std::getline(trace, line);)
    if (line.contains("cluster_event") && line.contains("ignore the tracker")) ++warnings;
  CHECK(warnings == 1);
  net.stop("b");
  CHECK(net.missing("c", 30s).empty());
}

TEST_CASE("a node whose clock was set back by over a day blames the clock") {
  nodes net{2};
  net.advance(10s);
  net.stop("b");
  const auto behind = GENERATE(23h, 25h);
  net.skew("b", -behind);
  net.start("b");
  net.advance(0s);
  if (behind > 24h) {
    CHECK(net.missing("b", 30s).contains("correct the clocks"));
    CHECK(net.trace().contains("its previous run"));
    net.skew("b", 0s);
  }
  CHECK(net.missing("b", behind > 24h ? 15s : 2s).empty());
  CHECK(!net.trace().contains("rename"));
}

TEST_CASE("a node's stop returns when its peers have read its last bytes, or after a second") {
  nodes net{2};
  net.delay("a", "b", 100ms);
  net.advance(10s);
  REQUIRE(net.on("b").track_lease("room", "ada", {}, 1h));
  REQUIRE(net.on("b").sync());
  const bool hangs = GENERATE(false, true);
  const auto observer = net.on("a");
  if (hangs) net.pause("a");
  const auto began = net.now();
  REQUIRE(net.node("b").stop());
  CHECK(observer.count("room") == (hangs ? 1 : 0));
  CHECK(net.now() - began <= (hangs ? 1010ms : 250ms));
}

TEST_CASE("a node that goes down before its restarted shard has sent its state is node_down") {
  nodes net{2, {.max_frame_presences = 2}};
  for (int i = 0; i < 40; ++i) REQUIRE(net.on("b").track_lease("room", std::to_string(i), {}, 1h));
  net.advance(10s);
  net.delay("a", "b", 100ms);
  caf::anon_send_exit(net.on("b").shard(0), caf::exit_reason::kill);
  REQUIRE(net.run_until([&] { return net.has_traced("a tracker_event(replica_permdown"); }));
  net.cut("a", "b");
  REQUIRE(net.run_until([&] { return net.on("a").count("room") == 0; }, 9s));
  CHECK(net.has_traced("(node_down)"));
  CHECK_FALSE(net.has_traced("(superseded)"));
}

TEST_CASE("a drain and a stop reach a peer while a direct link replaces the relayed one") {
  const auto seed = GENERATE(1U, 2U);
  const std::string leaver = GENERATE("a", "c");
  const std::string peer = leaver == "a" ? "c" : "a";
  auto relayed_for = 3000ms;
  const auto relay_and_heal = [&](nodes& net) {
    REQUIRE(net.on(leaver).track_lease("room", "ada", {}, 1h));
    net.cut("a", "c");
    REQUIRE(net.run_until([&] { return net.on(peer).count("room") == 1; }));
    net.advance(relayed_for);
    net.heal();
    for (const auto* pair : {"ab", "bc", "ac"}) net.delay({pair, 1}, {pair + 1, 1}, 10ms);
  };
  const auto replaced_at = [&] {
    for (;; relayed_for += 100ms) { // The earliest offset below must follow the repair.
      nodes net{3, {}, seed};
      relay_and_heal(net);
      const auto healed_at = net.now();
      REQUIRE(net.run_until([&] { return net.has_traced("replaces the relayed one"); }));
      if (net.now() - healed_at >= 65ms) return net.now();
    }
  }();
  for (const bool drains : {false, true})
    for (auto offset = -65ms; offset < 50ms; offset += 10ms) {
      CAPTURE(seed, leaver, drains, offset.count());
      nodes net{3, {}, seed};
      relay_and_heal(net);
      net.advance(replaced_at + offset - net.now());
      if (drains) REQUIRE(net.on(leaver).drain(4s));
      net.stop(leaver);
      net.advance(drains ? 3500ms : 100ms);
      CHECK(net.on(peer).count("room") == (drains ? 1 : 0));
      net.advance(1s);
      CHECK(net.has_traced(fmt::format("{} lobby room: -ada@{} (node_left)", peer, leaver)));
    }
}

TEST_CASE("a drain waits for a peer whose link is about to return") {
  nodes net{3};
  REQUIRE(net.on("c").track_lease("room", "ada", {}, 1h));
  net.cut("a", "c");
  net.advance(10s);
  net.heal();
  REQUIRE(net.run_until([&] { return net.has_traced("c cluster_event(peer_down, \"a\""); }));
  net.delay("a", "c", 50ms);
  REQUIRE(net.on("c").drain(1min));
  net.isolate("c");
  net.advance(20s);
  CHECK(net.on("a").count("room") == 1);
}

TEST_CASE(
    "with or without a ready_msg, the reader of a restarted node has the users of its peers") {
  nodes net{2};
  REQUIRE(net.on("a").track_lease("room", "ada", {}, 1h));
  net.advance(5s);
  net.crash("b");
  net.start("b");
  const bool waits = GENERATE(true, false);
  std::optional<std::size_t> users;
  const auto client = net.system("b").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    const auto reader = net.on("b").reader();
    const auto subscribe = [self, reader] {
      send_request(self, reader, subscribe_msg{}).then([](const subscribe_reply&) {});
    };
    if (waits)
      send_request(self, reader, ready_msg{}, 1min).then(subscribe);
    else
      subscribe();
    return {[&](const state_msg& state) { users = state.presences.size(); },
            [](const diff_msg&) {}};
  });
  REQUIRE(net.run_until([&] { return users.has_value(); }));
  CHECK(users == 1U);
}

} // namespace starts_and_stops

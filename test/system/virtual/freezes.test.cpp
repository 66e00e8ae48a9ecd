// What keeps real time during a freeze. runs/freeze.cpp checks the deadlines that do not.
#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <chrono>
#include <cmath>
#include <string_view>

namespace virtual_freezes {
namespace {

using namespace rollcall;
using namespace std::chrono_literals;

/// Without a grace, a lost link shows at once.
void start_lobby(caf::actor_system& system, const cluster_options& options) {
  REQUIRE(start_tracker(system, {}, {.name = "lobby", .link_grace = 0ms},
                        *start_cluster(system, options)));
}

struct lobbies : testing::cluster {
  lobbies() : cluster(1, 2, start_lobby) { advance(5s); }
  tracker on(std::string_view node) { return *find_tracker(system(node), "lobby"); }
  void freeze(millis length) {
    pause("a");
    advance(length);
    resume("a");
  }
};

TEST_CASE("a node that is throttled all the time keeps its links, and detects a silent peer") {
  lobbies net;
  REQUIRE(net.on("a").track_lease("room", "ada", {}, 1h));
  REQUIRE(net.on("b").track_lease("room", "bob", {}, 1h));
  net.advance(1s);
  for (int turns = 0; turns < 20; ++turns) {
    net.freeze(1400ms);
    REQUIRE(net.on("b").count("room") == 2);
    net.advance(20ms);
  }
  net.pause("b");
  for (int turns = 0; turns < 20; ++turns) {
    net.freeze(1400ms);
    net.advance(20ms);
  }
  CHECK(net.on("a").count("room") == 1);
}

TEST_CASE("a lease that nobody renews has only the rest of its time after a freeze") {
  lobbies net;
  REQUIRE(net.on("a").track_lease("room", "ada", {}, 3s));
  net.advance(1s);
  net.freeze(GENERATE(1000ms, 2500ms, 30'000ms));
  net.advance(1900ms);
  CHECK(net.on("a").count("room") == 1);
  net.advance(300ms);
  CHECK(net.on("a").count("room") == 0);
}

TEST_CASE("a lease that expires during a freeze can be renewed for link-timeout plus link-grace") {
  fixture::two_nodes net{tracker_options{}};
  REQUIRE(net.a.track_lease("abandoned", "ada", {}, 30s));
  REQUIRE(net.a.track_lease("longer", "bob", {}, 45s));
  const auto renewed = net.a.track_lease("renewed", "eve", {}, 30s)->lease;
  net.advance(1s);
  net.pause("a");
  net.advance(40s);
  net.resume("a");
  net.advance(7500ms);
  CHECK(net.a.renew(renewed));
  net.advance(550ms);
  for (const auto& lobby : {net.a, net.b}) CHECK(lobby.count("abandoned") == 0);
  net.advance(25s);
  CHECK(net.b.count("renewed") == 1);
  CHECK(net.b.count("longer") == 1);
}

TEST_CASE("a drain that ends during a freeze lasts for link-timeout plus link-grace after it") {
  const std::string story = GENERATE("heard before", "heard after", "its own");
  CAPTURE(story);
  fixture::two_nodes net{tracker_options{}};
  const auto& draining = story == "its own" ? net.a : net.b;
  REQUIRE(draining.track_lease("room", "ada", {}, 2h));
  net.advance(1s);
  if (story == "heard after") net.pause("a");
  REQUIRE(draining.drain(60s));
  net.stop("b");
  if (story != "heard after") net.pause("a");
  net.advance(10min);
  net.resume("a");
  net.advance(7s);
  CHECK(net.a.count("room") == 1); // She may have moved to a node that has no link yet.
  net.advance(1100ms);
  CHECK(net.a.count("room") == 0);
}

TEST_CASE("a drain that begins right after a freeze of all nodes lasts for its whole time") {
  fixture::two_nodes net{tracker_options{}};
  REQUIRE(net.b.track_lease("room", "ada", {}, 2h));
  net.advance(1s);
  for (const auto* node : {"a", "b"}) net.pause(node);
  net.advance(10min);
  for (const auto* node : {"a", "b"}) net.resume(node);
  REQUIRE(net.b.drain(60s));
  net.stop("b");
  net.advance(59s);
  CHECK(net.a.count("room") == 1);
}

TEST_CASE("a short freeze does not end the drain of a peer whose clock is behind") {
  fixture::two_nodes net{tracker_options{}};
  REQUIRE(net.b.track_lease("room", "ada", {}, 2h));
  net.skew("b", -5min);
  net.advance(2s);
  REQUIRE(net.b.drain(60s));
  net.pause("a");
  net.advance(2s);
  net.resume("a");
  net.advance(55s);
  CHECK(net.a.count("room") == 1);
}

TEST_CASE("a drain that outlasts a freeze ends on time") {
  fixture::two_nodes net{tracker_options{}};
  REQUIRE(net.b.track_lease("room", "ada", {}, 2h));
  net.advance(1s);
  REQUIRE(net.b.drain(60s));
  net.stop("b");
  net.pause("a");
  net.advance(30s);
  net.resume("a");
  net.advance(29s);
  CHECK(net.a.count("room") == 1);
  net.advance(1100ms);
  CHECK(net.a.count("room") == 0);
}

TEST_CASE("the timeout of a caller runs on during a freeze") {
  auto result = errc::none;
  lobbies net;
  const auto actor = net.system("b").spawn(
      [](caf::event_based_actor* /*self*/) -> caf::behavior { return {[](std::int32_t) {}}; });
  REQUIRE(net.on("b").track(actor, "room", "bob", {}));
  net.advance(1s);
  net.pause("b");
  ask_msg question{"room", "bob", caf::make_message(std::int32_t{1})};
  question.timeout_ms = 1000;
  REQUIRE(net.on("a").async(question, [&](const expected<ask_reply>& reply) {
    if (!reply) result = code_of(reply.error());
  }));
  net.advance(10ms);
  net.freeze(2s);
  net.advance(10ms);
  CHECK(result == errc::outcome_unknown);
}

TEST_CASE("a node counts all its freezes, and logs them once a minute") {
  const fixture::notice_log log;
  fixture::two_nodes net;
  const auto frozen_seconds = [&](std::string_view node) {
    const auto all = metrics_of(net.node(node));
    const auto found = std::ranges::find(all, "rollcall_frozen_seconds_total", &metric::name);
    REQUIRE(found != all.end());
    return found->value;
  };
  for (int turns = 0; turns < 5; ++turns) {
    net.pause("a");
    net.advance(2s);
    net.resume("a");
    net.advance(3s);
  }
  CHECK(std::round(frozen_seconds("a")) == 10);
  CHECK(frozen_seconds("b") == 0);
  CHECK(log.count("frozen node=a") == 1);
  net.advance(3min);
  CHECK(log.count("frozen node=a") == 2); // The second one has the other four.
  CHECK(log.count("frozen node=b") == 0);
}

TEST_CASE("a frozen node tells a new peer only the real rest of a drain") {
  std::size_t joins = 0;
  fixture::two_nodes net{tracker_options{}};
  REQUIRE(net.a.track_lease("room", "ada", {}, 1h));
  net.advance(1s);
  REQUIRE(net.a.drain(30s));
  const auto ends = net.now() + 30s;
  const std::string frozen = GENERATE("a", "b"); // "b" passes the drain of "a" on.
  const auto length = GENERATE(15s, 35s);
  CAPTURE(frozen, length);
  net.stop(frozen == "a" ? "b" : "a");
  net.advance(1s);
  net.pause(frozen);
  net.advance(length);
  net.resume(frozen);
  const auto count = [&](const auto& /*context*/, const diff& x) { joins += x.at(0).joins.size(); };
  const auto late =
      net.started("c", {}, make_handler<fixture::scripted>(fixture::script{.diff = count}));
  net.advance(std::max<millis>(ends + 1s - net.now(), 5s));
  CHECK(joins == (length < 30s ? 1 : 0));
  CHECK(late.count("room") == 0);
}

} // namespace
} // namespace virtual_freezes

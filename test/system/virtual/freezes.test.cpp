// What keeps real time during a freeze. runs/freeze.cpp checks the deadlines that do not.
#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"
#include "test/catch.hpp"

#include <chrono>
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

} // namespace
} // namespace virtual_freezes

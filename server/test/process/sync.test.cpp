// Syncs between a tracker in this process and a `rollcall node` of another version.
#include "test/process/harness.hpp"
#include "test/support/fixture.hpp"

#include <cstdlib>

namespace {

void check_syncs_with(const std::string& program) {
  using namespace std::chrono_literals;
  using names = std::vector<std::string>;
  rollcall::test::node peer({.name = "peer",
                             .periods = {"--flush-interval", "1min", "--pool-size", "2"},
                             .program = program});
  fixture::test_system system;
  const auto node = rollcall::start_cluster(
      system.get(), {.node_name = "new", .listen = "127.0.0.1:0", .seeds = {peer.address()}});
  REQUIRE(node);
  const rollcall::scoped_node stopper{*node};
  const auto lobby =
      system.started({.name = "lobby", .pool_size = 2, .flush_interval = 1min}, {}, *node);
  REQUIRE(rollcall::wait_until_ready(lobby, *node, fixture::patience));
  const auto sync = [&](rollcall::millis limit) {
    const auto reply = lobby.sync(limit);
    REQUIRE(reply);
    return *reply;
  };

  const auto ada = system.idle();
  for (int i = 0; i < 40; ++i) {
    const auto topic = "room:" + std::to_string(i);
    if (i == 20) {
      REQUIRE(node->block("peer"));
      REQUIRE(lobby.track(ada, "lost", "ada"));
      CHECK(sync(100ms).timed_out == names{"peer"});
      REQUIRE(node->unblock("peer"));
    }
    REQUIRE(lobby.track(ada, topic, "ada"));
    peer.track("bob", topic, "bob");
    REQUIRE(sync(fixture::patience).synced == names{"peer"});
    CHECK(lobby.count(topic) == 2);
    CHECK(peer.count(topic) == 2);
    CHECK(peer.count("lost") == (i < 20 ? 0 : 1));
  }
}

} // namespace

TEST_CASE("a tracker syncs with a node in another process") { check_syncs_with(ROLLCALL_PROGRAM); }

TEST_CASE("a tracker syncs with a node of the previous release", "[.older]") {
  const char* program = std::getenv("OLDER_ROLLCALL"); // NOLINT(concurrency-mt-unsafe)
  REQUIRE(program != nullptr);
  check_syncs_with(program);
}

#include "test/support/fixture.hpp"

namespace stopped_shards {
namespace {

using namespace fixture;

TEST_CASE("the timers of long leases do not keep the shards of stopped trackers in memory") {
  test_system system;
  const auto other = system.started({.name = "other"}); // It keeps the timers running.
  std::vector<caf::actor_addr> shards;
  for (int i = 0; i < 200; ++i) {
    const auto lobby = *rollcall::start_tracker(system.get(), {}, patient());
    CHECK(lobby.with_timeout(patience).track_lease("room", "ada", {}, 24h));
    shards.push_back(lobby.shard(0).address());
    REQUIRE(lobby.with_timeout(patience).stop());
  }
  const auto exists = [](const caf::actor_addr& shard) {
    return caf::actor_cast<caf::strong_actor_ptr>(shard) != nullptr;
  };
  CHECK(eventually([&] { return std::ranges::count_if(shards, exists) < 100; }));
}

} // namespace
} // namespace stopped_shards

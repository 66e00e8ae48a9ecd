// docs/cpp/service.md says how to drain several trackers at once.
#include "test/support/fixture.hpp"

namespace drain_many {
namespace {

namespace rc = rollcall;
using namespace std::chrono_literals;

TEST_CASE("all trackers have begun to drain before the first one is waited for") {
  fixture::test_system sys;
  std::vector<rc::tracker> trackers;
  for (const auto* const name : {"acme", "globex", "initech"})
    trackers.push_back(sys.started({.name = name}));
  const auto or_exit = [&](const rc::expected<void>& result) {
    REQUIRE(result);
    for (const auto& one : trackers)
      CHECK(fixture::eventually([&] {
        const auto tracked = one.track_lease("room", "ada", {}, 1h);
        return !tracked && rc::code_of(tracked.error()) == rc::errc::draining;
      }));
  };
  std::vector<std::future<rc::expected<void>>> drains(trackers.size());
  for (std::size_t i = 0; i < trackers.size(); ++i)
    drains[i] = trackers[i].async(rc::drain_msg{30'000});
  for (auto& one : drains) or_exit(one.get());
}

} // namespace
} // namespace drain_many

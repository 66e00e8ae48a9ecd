#include "faults/incidents.hpp"

#include "test/support/catch.hpp"

#include <set>

using namespace rollcall::faults;

TEST_CASE("a round of cycles has every incident, and each leaves the same nodes running") {
  const std::set<int> usual{0, 1, 2, 4, 5, 6};
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    std::set<std::string_view> names;
    for (std::uint64_t cycle = 0; cycle < incident_kinds(); ++cycle) {
      const auto planned = plan_incident(seed, cycle);
      INFO("seed " << seed << ", " << planned.name);
      names.insert(planned.name);
      auto running = usual;
      for (const auto& [second, what, node] : planned.steps) {
        REQUIRE(second < planned.seconds);
        if (what == node_action::stop || what == node_action::kill)
          REQUIRE(running.erase(node) == 1);
        if (what == node_action::start || what == node_action::start_alone
            || what == node_action::start_limited || what == node_action::restart)
          REQUIRE(running.insert(node).second);
      }
      CHECK(running == usual);
    }
    CHECK(names.size() == incident_kinds());
  }
}

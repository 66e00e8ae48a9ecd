// Scenarios for bugs that random runs do not show reliably, such as the one that each rule of
// the protocol prevents.
#include "test/sim/scenarios/stories.hpp"

#include "test/support/catch.hpp"
#include "sim/world.hpp"

#include <string>

using namespace rollcall;
using namespace std::chrono_literals;
using sim::settings;
using sim::world;

namespace {

void track_three(world& w, int n) {
  for (int i = 0; i < 3; ++i) REQUIRE(w.track(n, "t", "s" + std::to_string(i)) == errc::none);
}

} // namespace

TEST_CASE("the failure that each rule prevents does not occur", "[large]") {
  // With the rule switched off each of these fails: rollcall_sim --canaries.
  for (auto& s : sim::all_stories()) {
    INFO("rollcall_sim --story " << s.name << " --verbose: " << s.what);
    CHECK_NOTHROW(s.tell(nullptr));
  }
}

TEST_CASE("a newcomer into an idle cluster has everything within three one-way trips of link up") {
  for (int nodes : {2, 3, 9}) {
    auto s = settings::calm(nodes);
    s.weather.delay = 40ms;
    s.weather.exact = true;
    world w{1, s};
    for (int n = 0; n + 1 < nodes; ++n) w.start(n);
    w.run_until(20s);
    for (int n = 0; n + 1 < nodes; ++n) track_three(w, n);
    w.run_until(46s);
    const auto all = [&] {
      for (int n = 0; n + 1 < nodes; ++n)
        if (w.seen_of(nodes - 1, n) != 3) return false;
      return true;
    };
    w.start(nodes - 1); // its links are up at once; the other ends follow here
    for (int n = 0; n + 1 < nodes; ++n) w.give(n, cluster::link_up{world::name_of(nodes - 1)});
    CHECK(w.run_until(46s + 3 * 40ms, all));
  }
}

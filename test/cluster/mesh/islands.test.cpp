// Two living nodes have the same name, since two parts of a cluster met or a suspended node was
// replaced: one of them keeps the name, in every order of events.
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"
#include "test/sim/mesh/name_storms.hpp"
#include "test/sim/mesh/world.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

namespace {

void split(world& w, const std::vector<std::size_t>& one, const std::vector<std::size_t>& other) {
  for (auto a : one)
    for (auto b : other) w.cut(a, b), w.cut(b, a);
}

} // namespace

TEST_CASE(
    "when two islands with the same name meet, the older life keeps it, in every order of events") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(300); ++seed) {
    INFO("seed " << seed);
    world w{seed};
    // The islands are places 0 to 2 and 3 to 5, with a node x in each. All other names are unique,
    // and sort before or after "x".
    split(w, {0, 1, 2}, {3, 4, 5});
    const std::string others[] = {"a", "b", "m", "w", "y", "z"};
    const auto older_first = w.pick(2) == 0;
    life* x[2] = {};
    const auto start = [&](std::size_t island) {
      const auto base = 3 * island;
      w.start(others[(seed + 2 * island) % 6], base, {});
      w.start(others[(seed + 2 * island + 1) % 6], base + 1, {base});
      w.run(millis{w.pick(2000)});
      x[island] = &w.start("x", base + 2, {base + w.pick(2)});
      w.run(millis{500 + w.pick(5000)});
    };
    start(older_first ? 0 : 1);
    start(older_first ? 1 : 0);
    auto& older = *x[older_first ? 0 : 1];
    auto& younger = *x[older_first ? 1 : 0];
    REQUIRE(older.links.size() == 2);
    REQUIRE(younger.links.size() == 2);
    // The islands meet: node n has a seed in each.
    w.heal();
    // If connections break, too, no seed of n is an x: an x that loses its links and its name at
    // once may have been the only node that knew both islands.
    const bool breaks = w.pick(3) == 0;
    const auto ends = breaks ? 2u : 3u;
    w.start("n", 6, {w.pick(ends), 3 + w.pick(ends)});
    if (breaks) w.break_connections(50);
    const bool healed = w.run_until([&] { return w.living().size() == 6 && w.full_mesh(); }, 120s);
    CHECK(w.broken == "");
    INFO(w.describe());
    REQUIRE(healed);
    // A life that has lost both of its links is no island any more, and yields to one with links.
    const bool yields = older.end && std::ranges::count(older.downs, "connection lost") >= 2;
    const auto& winner = yields ? younger : older;
    const auto& loser = yields ? older : younger;
    CHECK(!winner.end);
    CHECK(winner.lost_names.empty());
    REQUIRE(loser.end.has_value());
    CHECK(loser.end->code == errc::name_in_use);
    CHECK(loser.lost_names.size() == 1);
  }
}

TEST_CASE("a node that was replaced during a partition keeps its name, whatever the cluster's name") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(400); ++seed) {
    INFO("seed " << seed);
    REQUIRE(storm_of_replacements(seed) == "");
  }
}

TEST_CASE("unrelated clusters keep their namesakes despite a stale seed or a broken link") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(100); ++seed) {
    INFO("seed " << seed);
    world w{seed};
    const auto apart = [](options& x) { x.islands_merge = false; };
    const std::size_t stale_seed = seed % 2;
    split(w, {0, 1, 2}, {3, 4, 5});
    w.start("x", 0, {1}, apart);
    w.start("b", 1, {1}, apart);
    w.start("c", 2, {1}, apart);
    w.run(10s);
    w.start("x", 3, {4, stale_seed}, apart);
    w.start("e", 4, {4, stale_seed}, apart);
    w.start("f", 5, {4, stale_seed}, apart);
    w.run(10s);
    w.heal();
    w.run(60s);
    split(w, {0}, {1});
    w.run(40s);
    w.heal();
    w.run(90s);
    INFO(w.describe());
    REQUIRE(w.living().size() == 6);
  }
}

TEST_CASE("either a suspended node or its replacement remains, with links to all others") {
  std::size_t replaced = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    INFO("seed " << seed);
    world w{seed};
    w.start(seed % 2 == 0 ? "a" : "y", 0, {});
    w.start(seed % 3 == 0 ? "b" : "z", 1, {0});
    auto& first = w.start("x", 2, {0});
    REQUIRE(w.run_until([&] { return w.full_mesh(); }, 3s));
    w.run(millis{w.pick(10'000)});
    w.pause(first);
    w.run(millis{w.pick(w.pick(2) == 0 ? 3000 : 20'000)});
    auto& second = w.start("x", 3, {w.pick(2)});
    w.run(millis{w.pick(6000)});
    w.resume(first);
    const bool settled = w.run_until([&] { return w.living().size() == 3 && w.full_mesh(); }, 60s);
    CHECK(w.broken == "");
    INFO(w.describe());
    REQUIRE(settled);
    const auto& loser = first.end ? first : second;
    const auto& winner = first.end ? second : first;
    REQUIRE(loser.end.has_value());
    CHECK(loser.lost_names.size() == 1);
    CHECK(!winner.end);
    CHECK(winner.lost_names.empty());
    CHECK(winner.links.size() == 2);
    replaced += first.end ? 1 : 0;
  }
  CHECK(replaced > 50); // both outcomes occur
  CHECK(replaced < 290);
}

TEST_CASE("a node without its name waits for it if wait_for_name is set") {
  world w{3};
  w.start("b", 0, {});
  auto& first = w.start("x", 1, {0});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 2s));
  auto& second = w.start("x", 2, {0}, [](options& x) { x.wait_for_name = true; });
  w.run(65s);
  CHECK(!second.end);
  CHECK(second.links.empty());
  CHECK(second.lost_names.size() == 2); // once a minute
  CHECK(first.links.size() == 1);
  w.kill(first);
  CHECK(w.run_until([&] { return second.links.size() == 1; }, 10s));
}

// Random runs with partial partitions (cut_storms.hpp). canaries.cpp shows that they can fail.
#include "test/sim/mesh/cut_storms.hpp"

#include "rollcall/options.hpp"
#include "test/sim/mesh/world.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

TEST_CASE("links go around any partial partition, in time, and are direct again after it") {
  const auto check = [](std::uint64_t seed) {
    INFO("replay: rollcall_sim --cuts --verbose --seed " << seed);
    REQUIRE(storm_of_cuts(seed) == "");
  };
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(400); ++seed) check(seed);
  // Several go-betweens lose their own links at one moment; a link that both ends have dialed;
  // go-betweens that accept no connections; a go-between that is full again and again.
  for (const std::uint64_t seed : {15149u, 31061u, 21620u, 703406u, 710933u, 1698u}) check(seed);
}

// After some cuts nobody knows any more who can be reached, since links remain that only the other
// end could make.
TEST_CASE("a cut link is back in time, although half of the other nodes accept no connections") {
  constexpr std::size_t n = 7;
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(200); ++seed) {
    world w{seed};
    const auto one = 1 + w.pick(n - 1), other = 1 + (one + w.pick(n - 2)) % (n - 1);
    for (std::size_t i = 1; i < n; ++i)
      if (i != one && i != other && w.pick(2) == 0) w.closed.insert(i);
    std::vector<life*> all;
    for (std::size_t i = 0; i < n; ++i) {
      std::vector<std::size_t> seeds;
      for (std::size_t k = 0; k < n; ++k)
        if (k != i && w.closed.count(k) == 0) seeds.push_back(k);
      all.push_back(&w.start(std::string{static_cast<char>('a' + w.pick(26))} + std::to_string(i),
                             i, seeds, [](options& x) { x.passages = true; }));
    }
    w.run(30s);
    for (int times = 0; times < 2; ++times) {
      for (std::size_t a = 0; a < n; ++a)
        for (std::size_t b = 0; b < n; ++b)
          if (a != b && w.pick(3) == 0) w.cut(a, b);
      w.run(30s);
      w.heal();
      w.run(30s);
    }
    all[one]->gaps.clear();
    w.cut(other, one); // so only one of them notices it
    w.run(20s);
    INFO("seed " << seed << ": " << all[one]->config.node << " and " << all[other]->config.node);
    REQUIRE(all[one]->links.count(all[other]->config.node) == 1);
    CHECK(all[one]->gaps[all[other]->config.node] < *rollcall::tracker_options{}.link_grace);
  }
}

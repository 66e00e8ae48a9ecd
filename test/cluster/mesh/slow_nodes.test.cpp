// Nodes whose handshakes are slow, and dead addresses that must not be taken for such nodes.
#include "test/sim/mesh/slow_nodes.hpp"

#include "test/sim/mesh/world.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

#include <numeric>

namespace rollcall::cluster::mesh::test {

TEST_CASE("forty slow nodes that start at once form a mesh", "[large]") {
  CHECK(run_slow_cluster(1, {}) == "");
  CHECK(run_slow_cluster(1, {.seeds = 1}) == "");
}

TEST_CASE("a partition of forty slow nodes heals without a false down", "[large]") {
  CHECK(run_slow_cluster(1, {.what = slow_cluster::event::heal}) == "");
}

TEST_CASE("small clusters of slow nodes start and heal") {
  for (std::uint64_t seed = 1; seed <= sample_of(40); ++seed) {
    INFO("seed " << seed);
    REQUIRE(slow_nodes_run(seed) == "");
  }
}

TEST_CASE("thirty dead seeds do not delay the live one") {
  const millis late{GENERATE(0, 3000, 8000, 20'000)};
  const std::string kind = GENERATE("refuse", "drop", "accept");
  INFO("the dead seeds " << kind << ", and the live one starts after " << late.count() << " ms");
  std::vector<std::size_t> seeds(30);
  std::iota(seeds.begin(), seeds.end(), 10);
  world w{1};
  if (kind != "refuse") (kind == "drop" ? w.black : w.mute).insert(seeds.begin(), seeds.end());
  seeds.push_back(50);
  w.start("a", 0, seeds);
  w.run(late);
  w.start("b", 50, {});
  CHECK(w.run_until([&] { return w.full_mesh(); },
                    std::min(late, failure_times::redial) + millis{300}));
}

TEST_CASE("a seed that does not respond to a hello has not refused the node") {
  world w{1};
  auto& seed = w.start("seed", 0, {});
  const auto& node = *w.start("a", 1, {0}).machine;
  while (node.peers().front().state != peer_state::handshaking) w.run(millis{1});
  w.pause(seed);
  w.run(failure_times{}.hello + millis{200});
  REQUIRE(node.contacts().front().reason.contains("did not answer"));
  CHECK_FALSE(node.contacts().front().has_responded);
}

} // namespace rollcall::cluster::mesh::test

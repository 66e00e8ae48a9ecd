// Addresses that change, and distant sites.
#include "test/sim/mesh/wide_area.hpp"

#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall::cluster::mesh::test;

TEST_CASE("a node whose address changes is linked again before its presences are hidden") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(300); ++seed) {
    INFO("seed " << seed);
    REQUIRE(address_change_run(seed) == "");
  }
}

TEST_CASE("with the settings for distant sites, a partial partition hides nobody") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(300); ++seed) {
    INFO("seed " << seed);
    REQUIRE(distant_sites_run(seed, settings_for_distant_sites()) == "");
  }
}

TEST_CASE("with the default settings, a partial partition between distant sites hides presences") {
  int hidden = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed)
    hidden += distant_sites_run(seed, {}).starts_with("absent") ? 1 : 0;
  CHECK(hidden >= 5);
}

// Random runs with faults of names and addresses (name_storms.hpp). canaries.cpp shows that they
// can fail.
#include "test/sim/mesh/name_storms.hpp"

#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall::cluster::mesh::test;

TEST_CASE("the mesh survives faults of names and addresses, within its quotas for dials") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(400); ++seed) {
    INFO("seed " << seed);
    REQUIRE(name_storm(seed) == "");
  }
}

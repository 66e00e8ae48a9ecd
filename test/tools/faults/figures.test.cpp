#include "tools/faults/figures.hpp"

#include "test/catch.hpp"

using namespace rollcall::faults;

TEST_CASE("figures: percentiles are of the nearest rank") {
  std::vector<double> all;
  for (int i = 100; i > 0; --i) all.push_back(i);
  const auto p = percentiles_of(all);
  CHECK(p.p50 == 50);
  CHECK(p.p90 == 90);
  CHECK(p.p99 == 99);
  CHECK(p.max == 100);
  CHECK(percentiles_of({}).max == 0);
  CHECK(percentiles_of({7}).p50 == 7);
}

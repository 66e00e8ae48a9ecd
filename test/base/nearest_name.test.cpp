#include "base/text.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;

TEST_CASE("the nearest name is found in spite of typing errors, case and underscores") {
  static constexpr std::string_view names[] = {"name",   "cluster-name",     "seed",
                                               "listen", "broadcast-period", "down-period"};
  CHECK(nearest_name("brodcast-period", names) == "broadcast-period");
  CHECK(nearest_name("BROADCAST_PERIOD", names) == "broadcast-period");
  CHECK(nearest_name("Name", names) == "name");
  CHECK(nearest_name("nmae", names) == "name");
  CHECK(nearest_name("seeds", names) == "seed");
  CHECK(nearest_name("node-name", names) == "name");
  CHECK(nearest_name("clustername", names) == "cluster-name");
  CHECK(nearest_name("colour", names).empty());
  CHECK(nearest_name("", names).empty());
  CHECK(nearest_name(std::string(100'000, 'x'), names).empty());
}

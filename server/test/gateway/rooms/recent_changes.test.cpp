#include "gateway/rooms/recent_changes.hpp"

#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::gateway;

namespace {

presence at(std::string key, std::uint64_t clock) {
  presence p;
  p.topic = "t";
  p.key = std::move(key);
  p.ref = {{1, 2}, clock};
  return p;
}

gatherer::changes joined(std::string key, std::uint64_t clock) {
  return {{at(std::move(key), clock)}, {}};
}

} // namespace

TEST_CASE("recent changes: a listener gets the sum of the flushes that it missed", "[gateway]") {
  recent_changes all;
  all.add(joined("a", 1), true, 100);
  const auto told = all.newest();
  all.add(joined("b", 2), true, 100);
  all.add({{at("c", 3)}, {at("b", 2)}}, true, 100);
  const auto missed = all.since(told);
  REQUIRE(missed);
  REQUIRE(missed->joins.size() == 1);
  CHECK(missed->joins[0].key == "c");
  CHECK(missed->leaves.empty());
  CHECK(all.since(all.newest())->joins.empty());
}

TEST_CASE("recent changes: there is no sum if a flush of it was not kept", "[gateway]") {
  recent_changes all;
  const auto first = all.newest();
  SECTION("because nobody was behind") {
    all.add(joined("a", 1), false, 100);
    CHECK_FALSE(all.since(first));
    CHECK(all.size() == 0);
  }
  SECTION("because there were too many changes") {
    for (std::uint64_t i = 1; i <= 20; ++i) all.add(joined("a", i), true, 10);
    CHECK(all.size() == 10);
    CHECK_FALSE(all.since(first));
    CHECK(all.since(all.newest() - 10)->joins.size() == 10);
  }
  SECTION("because the changes were forgotten") {
    all.add(joined("a", 1), true, 100);
    all.clear();
    CHECK_FALSE(all.since(first));
  }
}

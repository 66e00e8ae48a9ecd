#include "actors/subscriptions/roster_table.hpp"

#include "test/catch.hpp"

#include <algorithm>
#include <cstdint>
#include <random>
#include <vector>

namespace roster_tables {

using rollcall::actors::roster_table;
using clocks = std::vector<std::uint64_t>;

rollcall::presence guest(std::uint64_t clock, const char* topic = "room") {
  return {topic, "guest", {{"a", {}}, clock}, {}, {{}, clock}, {}};
}

clocks clocks_in(const roster_table& table) {
  clocks result;
  for (const auto& [key, all] : table.presences_of("room"))
    for (const auto& x : all) result.push_back(x.ref.clock);
  return result;
}

TEST_CASE("the presences of a key of a roster stay in the order in which they joined") {
  roster_table table;
  for (const std::uint64_t x : clocks{5, 1, 9, 3, 1})
    table.apply({"room", {rollcall::join{guest(x)}}, {}});
  table.apply({"room", {}, {{guest(5)}, {guest(7)}}});
  CHECK(clocks_in(table) == clocks{1, 9, 3});
}

TEST_CASE("a roster holds the right presences while a key grows large and shrinks") {
  std::mt19937_64 random{1};
  roster_table table;
  std::vector<bool> present(4 * roster_table::max_ordered);
  for (const unsigned percent_joins : {90U, 5U, 60U, 0U, 30U}) {
    for (int i = 0; i < 12'000; ++i) {
      const auto x = random() % present.size();
      present[x] = random() % 100 < percent_joins;
      rollcall::topic_diff change{"room", {}, {}};
      present[x] ? change.joins.push_back({guest(x)}) : change.leaves.push_back({guest(x)});
      table.apply(change);
    }
    clocks expected;
    for (std::size_t x = 0; x < present.size(); ++x)
      if (present[x]) expected.push_back(x);
    auto held = clocks_in(table);
    std::sort(held.begin(), held.end());
    CHECK(held == expected);
  }
}

TEST_CASE("a new state of a shard becomes the diff to what a roster has reported") {
  roster_table table;
  table.apply({"room", {{guest(3)}, {guest(2)}, {guest(1)}}, {}});
  table.apply({"elsewhere", {rollcall::join{guest(8, "elsewhere")}}, {}});
  const auto changes =
      table.diff_to({guest(2), guest(4)}, [](const std::string& topic) { return topic == "room"; });
  REQUIRE(changes.size() == 1);
  CHECK(to_string(changes[0])
        == to_string(
            rollcall::topic_diff{"room", {rollcall::join{guest(4)}}, {{guest(1)}, {guest(3)}}}));
}

} // namespace roster_tables

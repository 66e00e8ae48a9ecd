#include "actors/service/roster_table.hpp"

#include "crdt/table/presence_table.hpp"
#include "test/crdt/glibc_heap.hpp"
#include "test/support/catch.hpp"

#include <algorithm>
#include <cstdint>
#include <malloc.h>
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

#ifdef ROLLCALL_GLIBC_HEAP
TEST_CASE("a list shares the memory of its metas, but those that a roster keeps pin little") {
  constexpr std::uint64_t listed = 32'000;
  constexpr std::uint64_t one_stays_of = 32; // No two of those that stay share a block.
  const auto table = std::make_shared<rollcall::crdt::presence_table>();
  const auto slice = table->open_slice({"a", {1, 1}}, true);
  const rollcall::meta data{{"name", "ada"}, {"status", "online"}};
  for (std::uint64_t i = 1; i <= listed; ++i)
    table->insert(slice, {i, "room", std::to_string(i), i, data.bytes()}, true);
  table->publish();

  const auto heap = [] {
    return static_cast<double>(::mallinfo2().uordblks + ::mallinfo2().hblkhd);
  };
  // Returns the memory of the copies, and that of a roster once most of them have left.
  const auto measure = [&](const auto& copy) {
    const auto before = heap();
    std::vector<rollcall::presence> state = copy(table->list("room"));
    REQUIRE(state.size() == listed);
    const auto of_copies = heap() - before;
    roster_table roster;
    for (const auto& one : state) roster.apply({"room", {rollcall::join{one}}, {}});
    for (std::uint64_t i = 0; i < listed; ++i)
      if (i % one_stays_of != 0) roster.apply({"room", {}, {{state[i]}}});
    state = decltype(state){};
    for (const auto& [key, all] : roster.presences_of("room")) REQUIRE(all.at(0).meta == data);
    return std::pair{of_copies, heap() - before};
  };
  const auto [separate_copies, separate_roster] = measure([](const rollcall::presence_list& all) {
    std::vector<rollcall::presence> copies;
    copies.reserve(all.size());
    for (const auto one : all) copies.push_back(one.to_presence());
    return copies;
  });
  const auto [copies, roster] = measure([](const auto& all) { return all.to_vector(); });
  CAPTURE(copies / listed, separate_copies / listed);
  CAPTURE(roster * one_stays_of / listed, separate_roster * one_stays_of / listed);
  CHECK(copies < 0.9 * separate_copies);
  CHECK(roster < 2 * separate_roster);
}
#endif

} // namespace roster_tables

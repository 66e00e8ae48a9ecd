// The open requests for handles.
#include "cluster/mesh/resolve_table.hpp"

#include "test/support/catch.hpp"

namespace rollcall::cluster {

TEST_CASE("a resolve ends with its last response, and keeps the order of its queries") {
  resolve_table<int, char> table;
  const auto id = table.open('a', {7, 7});
  CHECK_FALSE(table.on_response(id, 1, 20));
  const auto done = table.on_response(id, 0, 10).value_or(resolve_table<int, char>::result{});
  CHECK(done.caller == 'a');
  CHECK(done.handles == std::vector{10, 20});
  CHECK_FALSE(table.fail(id));
}

TEST_CASE("a resolve fails once, and ignores later responses") {
  resolve_table<int, char> table;
  const auto id = table.open('a', {7});
  table.open('b', {8});
  CHECK(table.awaiting(7) == std::vector{id});
  CHECK(table.fail(id) == 'a');
  CHECK_FALSE(table.fail(id));
  CHECK_FALSE(table.on_response(id, 0, 10));
  CHECK(table.has_room({7}, 1));
}

TEST_CASE("only unanswered queries count against the limit of a target") {
  resolve_table<int, char> table;
  table.on_response(table.open('a', {7, 8}), 0, 10);
  CHECK(table.has_room({7}, 1));
  CHECK_FALSE(table.has_room({7, 8}, 1));
  CHECK(table.has_room({7, 8}, 2));
}

} // namespace rollcall::cluster

// The lists that rollcall returns in an `expected`.
#include "test/support/fixture.hpp"

#include <future>
#include <type_traits>

using namespace fixture;

TEST_CASE("a loop over the list in a temporary result is safe") {
  test_system system;
  const rollcall::scoped_node node{*rollcall::start_cluster(system.get(), {.node_name = "a"})};
  const auto lobby = system.started({}, {}, *node);
  REQUIRE(lobby.track_lease("room", "ada", {}, 1h));
  static_assert(!std::is_reference_v<decltype(*lobby.why("", ""))>);
  static_assert(!std::is_reference_v<decltype(lobby.replicas().value())>);
  static_assert(!std::is_reference_v<decltype(*lobby.resolve(std::vector<rollcall::pid>{}))>);
  static_assert(!std::is_reference_v<decltype(*node->peers())>);

  std::string seen;
  for (const auto& entry : *lobby.why("room", "ada")) seen += entry.who.replica.name;
  for (const auto& entry : lobby.why("room", "ada").value()) seen += entry.who.replica.name;
  CHECK(seen == "aa");
}

TEST_CASE("a result with a list works like any other expected") {
  using list = std::vector<rollcall::story_entry>;
  rollcall::expected<list> result = list(2);
  static_assert(std::is_same_v<decltype(*result), list&>);
  static_assert(std::is_same_v<decltype(std::as_const(result).value()), const list&>);
  const auto copy = result;
  result->clear();
  CHECK(copy->size() == 2);
  CHECK(result.value().empty());
  result = rollcall::make_error(errc::bad_key);
  CHECK(code(result) == errc::bad_key);
  result = list(3);
  CHECK(result->size() == 3);
  result = copy;
  CHECK(result->size() == 2);
  CHECK(code(rollcall::expected<list>{errc::bad_topic}) == errc::bad_topic);
  CHECK(rollcall::expected<list>{list{}}->empty());

  std::future<rollcall::expected<list>> later =
      std::async(std::launch::deferred, [] { return rollcall::tracker{}.why("room", "ada"); });
  CHECK(code(later.get()) == errc::no_such_tracker);
#if !ROLLCALL_CAF_0
  CHECK(copy.transform([](const list& all) { return all.size(); }).value() == 2);
  const auto fallback = [](const caf::error&) { return rollcall::expected<list>{list(5)}; };
  CHECK(rollcall::tracker{}.why("room", "ada").or_else(fallback)->size() == 5);
  CHECK(result.or_else(fallback)->size() == 2);
  result = copy.or_else([](const caf::error&) {});
  CHECK(result.value_or(list{}).size() == 2);
#endif
}

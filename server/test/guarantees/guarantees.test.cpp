// Guarantees of the README, each with the tag that the README names. Nodes inherit the
// environment, so a variable can switch a feature off to show that its check fails.
#include "rollcall/rollcall.hpp"
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <fmt/format.h>

#include <future>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

/// Keeps its shard inside `handle_diff` until the test lets it go.
struct stuck_handler : rollcall::tracker_handler {
  stuck_handler(std::atomic<bool>* inside, std::shared_future<void> until)
      : is_inside(inside), release(std::move(until)) {}
  void handle_diff(const rollcall::diff&) override {
    *is_inside = true;
    release.wait_for(patience);
    *is_inside = false;
  }
  std::atomic<bool>* is_inside;
  std::shared_future<void> release;
};

std::int64_t bytes_received(node& x) {
  return x.ask(R"({"op":"stats"})").at("links").at("bytes_in").to_number<std::int64_t>();
}

void track_keys(node& x, int first, int count) {
  REQUIRE(!x.ask(fmt::format(R"({{"op":"track_many","as":"x","topic":"room","keys":[{},{}]}})",
                             first, count))
               .contains("error"));
}

} // namespace

TEST_CASE("reads return while their shard is stuck", "[reads]") {
  std::atomic<bool> stuck{false};
  rollcall::config cfg;
  caf::actor_system system{cfg};
  std::promise<void> release;
  const auto started = rollcall::start_tracker(
      system, rollcall::make_handler<stuck_handler>(&stuck, release.get_future().share()), {});
  REQUIRE(started);
  // With this timeout, a read that asked the shard would outlast the handler.
  const rollcall::scoped_tracker lobby{started->with_timeout(2 * patience)};
  auto tracked = lobby->async(rollcall::track_lease_msg{"room", "ada", {}, 3'600'000});
  REQUIRE(eventually([&] { return stuck.load(); }));
  CHECK(lobby->list("room").size() == 1);
  CHECK(lobby->get_by_key("room", "ada").size() == 1);
  CHECK(lobby->count("room") == 1);
  CHECK(stuck);
  release.set_value();
  CHECK(tracked.get());
}

// Fails with ROLLCALL_PERMDOWN_PERIOD=2001ms, which makes nodes forget each other's state.
TEST_CASE("after a partition, a node receives the changes and not the state", "[deltas]") {
  const std::vector<std::string> periods{"--broadcast-period", "500ms", "--down-period", "2s"};
  node a({.name = "a", .periods = periods});
  track_keys(a, 0, 100'000);
  node b({.name = "b", .seeds = {a.address()}, .periods = periods});
  REQUIRE(eventually([&] { return b.count("room") == 100'000; }));
  const auto state = bytes_received(b);

  b.ask(R"({"op":"block","peer":"a"})");
  REQUIRE(eventually([&] { return b.count("room") == 0; }));
  track_keys(a, 100'000, 10);
  REQUIRE(always([&] { return b.count("room") == 0; }, 1s));
  b.ask(R"({"op":"unblock","peer":"a"})");
  REQUIRE(eventually([&] { return b.count("room") == 100'010; }));
  const auto changes = bytes_received(b) - state;
  fmt::print("the state took {} bytes, and catching up took {}\n", state, changes);
  CHECK(changes < state / 4); // Heartbeats are counted too, and a busy machine sends more of them.
}

TEST_CASE("a track over a limit is rejected, and the error names the limit", "[limits]") {
  std::string limit = GENERATE("max-presences", "max-presences-per-replica",
                               "max-presences-per-actor", "max-presences-per-topic");
  node a({.name = "a", .more = {"--" + limit, "10"}});
  track_keys(a, 0, 10);
  const auto reply = a.ask(R"({"op":"track","as":"x","topic":"room","key":"one more"})");
  CHECK(text(reply, "error") == "limit_reached");
  std::replace(limit.begin(), limit.end(), '-', '_');
  CHECK(mentions(text(reply, "message"), limit));
  CHECK(a.count("room") == 10);
}

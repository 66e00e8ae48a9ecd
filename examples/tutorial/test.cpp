// Step 6 of docs/cpp/tutorial.md.
#include "rooms.hpp"

#include <rollcall/testing.hpp>
#if __has_include(<catch2/catch_all.hpp>)
#  include <catch2/catch_all.hpp>
#else
#  include <catch2/catch.hpp>
#endif

void start_node(caf::actor_system& system, const rc::cluster_options& options) {
  const auto node = system.spawn<rc::node_impl>(options);
  system.spawn<rc::tracker_impl>(rc::tracker_options{.name = "lobby"}, node);
}

TEST_CASE("a user returns when a partition heals") {
  rc::testing::cluster net{/*seed=*/1, /*nodes=*/3, start_node};
  const auto on_a = *rc::find_tracker(net.system("a"), "lobby");
  const auto on_c = *rc::find_tracker(net.system("c"), "lobby");
  const auto ada = net.system("c").spawn(session, on_c, "ada");
  REQUIRE(net.run_until([&] { return on_a.count("room:1") == 1; }));
  net.isolate("c");
  REQUIRE(net.run_until([&] { return on_a.count("room:1") == 0; }));
  net.heal();
  REQUIRE(net.run_until([&] { return on_a.count("room:1") == 1; }));
}

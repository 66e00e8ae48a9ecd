// A user's handler in the simulation without actors.
#include "rollcall/simulation_handler.hpp"

#include "test/support/catch.hpp"

TEST_CASE("a simulated node that restarts has a new handler, which gets all presences again") {
  using namespace std::chrono_literals;
  namespace sim = rollcall::sim;
  struct join_counter : rollcall::tracker_handler {
    void handle_diff(const rollcall::diff& changes) override {
      for (const auto& topic : changes)
        for (const auto& one : topic.joins) joins += one.first ? 1 : 0;
    }
    std::size_t joins = 0;
  };
  sim::world world{2, sim::settings::calm(2)};
  sim::handlers handlers{world, 1, rollcall::make_handler<join_counter>()};
  const auto has_one_join = [&] { return handlers.at<join_counter>().joins == 1; };
  world.start_all();
  world.run_until(10s);
  world.track(0, "room", "ada");
  REQUIRE(world.run_until(world.now() + 60s, has_one_join));

  world.stop(1, false);
  world.start(1);
  CHECK(handlers.at<join_counter>().joins == 0);
  CHECK(world.run_until(world.now() + 60s, has_one_join));
}

// The world runs the driver of a real shard, including its inbox.
#include "sim/world.hpp"

#include "test/catch.hpp"

using namespace std::chrono_literals;

TEST_CASE("a slow node of the world reports several frames in one diff") {
  using namespace rollcall;
  struct diff_counter : sim::listener {
    void begins(int /*shard*/, const replica_id& /*id*/) override {}
    void told(int /*shard*/, const diff& /*changes*/) override { ++diffs; }
    void changed(int /*shard*/, const cluster::replica_event& /*event*/) override {}
    void ends(int /*shard*/) override {}
    int diffs = 0;
  } handler;
  const bool is_slow = GENERATE(false, true);
  sim::world w{1, sim::settings::calm(2)};
  w.listen(1, &handler);
  w.start_all();
  w.run_until(20s);
  if (is_slow) w.slow_down(1, 1s, 1s);
  for (int i = 0; i < 20; ++i) {
    w.track(0, "lobby", std::to_string(i));
    w.run_until(w.now() + 50ms);
  }
  w.run_until(23s);
  CHECK(w.seen_of(1, 0) == 20);
  CHECK((is_slow ? handler.diffs < 10 : handler.diffs == 20));
}

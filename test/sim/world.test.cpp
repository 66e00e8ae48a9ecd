// The world runs the driver of a real shard, including its inbox.
#include "sim/world.hpp"

#include "test/support/catch.hpp"

using namespace std::chrono_literals;

namespace rollcall {

struct diff_listener : sim::listener {
  explicit diff_listener(std::function<void()> call) : on_diff(std::move(call)) {}
  void begins(int /*shard*/, const replica_id& /*id*/) override {}
  void told(int /*shard*/, const diff& /*changes*/) override { on_diff(); }
  void changed(int /*shard*/, const cluster::replica_event& /*event*/) override {}
  void ends(int /*shard*/) override {}
  std::function<void()> on_diff;
};

TEST_CASE("a slow node of the world reports several frames in one diff") {
  int diffs = 0;
  diff_listener handler{[&] { ++diffs; }};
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
  CHECK((is_slow ? diffs < 10 : diffs == 20));
}

TEST_CASE("the world goes on after a handler has thrown, or has crashed its shard") {
  sim::world w{1, sim::settings::calm(2)};
  const bool crashes = GENERATE(false, true);
  diff_listener handler{[&] {
    if (crashes) w.crash_shard(1, 0);
    throw std::out_of_range{"no such room"};
  }};
  w.listen(1, &handler);
  w.start_all();
  w.track(0, "lobby", "ada");
  CHECK_THROWS_AS(w.run_until(20s), std::out_of_range);
  w.listen(1, nullptr);
  w.run_until(40s);
  CHECK(w.sees(1, "lobby", "ada"));
}

} // namespace rollcall

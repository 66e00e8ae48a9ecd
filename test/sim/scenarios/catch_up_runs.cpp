#include "test/sim/scenarios/catch_up_runs.hpp"

#include "sim/world.hpp"

namespace rollcall::sim {

namespace {

using namespace std::chrono_literals;

/// Node 0 has twenty users, and node 1 watches. A frame has one presence, and takes 100 ms.
struct slow_copies : world {
  static constexpr std::size_t user_count = 20;

  explicit slow_copies(std::ostream* story, std::size_t max_log = 1000)
      : world{1, settings_for(max_log), story} {
    start(0);
    start(1);
    for (std::size_t i = 0; i < user_count; ++i) track(0, "t", std::to_string(i));
    pass(10s);
  }

  static settings settings_for(std::size_t max_log) {
    auto result = settings::calm(3);
    result.weather = {.delay = 100ms, .exact = true};
    result.options.limits.max_frame_presences = 1;
    result.options.limits.max_outstanding_bytes = 400;
    result.options.limits.max_removal_log = max_log;
    result.judges_histories = true;
    return result;
  }

  void pass(instant time) { run_until(now() + time); }
  void update_all() {
    for (std::size_t i = 0; i < user_count; ++i) update(0, "t", std::to_string(i));
  }
  void lose_frames_of(const std::function<void()>& changes) {
    cut({{0, 1}});
    changes();
    pass(500ms);
    heal({{0, 1}});
  }
  void settle() {
    pass(15s);
    check_reads();
  }
};

} // namespace

void updates_in_link_drop(std::ostream* story) {
  for (const std::size_t max_log : {1000U, 0U}) {
    slow_copies nodes{story, max_log};
    nodes.lose_frames_of([&] {
      nodes.update_all();
      nodes.update_all();
    });
    nodes.settle();
  }
}

void reload_in_link_drop(std::ostream* story) {
  slow_copies nodes{story};
  nodes.lose_frames_of([&] { nodes.track(0, "t", "0", 2); });
  nodes.untrack(0, "t", "0", 1);
  nodes.settle();
}

void endless_catch_up(std::ostream* story) {
  slow_copies nodes{story};
  nodes.track(0, "t", "leaves");
  nodes.pass(1s);
  nodes.lose_frames_of([&] {
    nodes.untrack(0, "t", "leaves");
    nodes.update_all();
  });
  nodes.start(2);
  for (std::size_t i = 0; i < 150; ++i) {
    nodes.update(0, "t", std::to_string(i % slow_copies::user_count));
    nodes.update(0, "t", std::to_string((i + 7) % slow_copies::user_count));
    for (const std::uint64_t actor : {1U, 2U, 3U, 4U, 5U})
      nodes.track(0, "u", std::to_string(i), actor);
    nodes.pass(100ms);
  }
  if (nodes.sees(1, "t", "leaves") || nodes.machine(1).peers_behind().empty())
    throw violation("L4: a long catch-up keeps holding a leave, or is not reported");
  if (!nodes.is_ready(2)) throw violation("S16: a long catch-up keeps a node from being ready");
}

void start_among_updates(std::ostream* story) {
  slow_copies nodes{story};
  nodes.start(2);
  nodes.pass(1s);
  nodes.update_all();
  if (!nodes.run_until(nodes.now() + 20s, [&] { return nodes.is_ready(2); })
      || nodes.presences(2, "t").size() != slow_copies::user_count)
    throw violation("S16: a node that is ready lacks users who have only updated");
}

void restart_with_large_state(std::ostream* story) {
  slow_copies nodes{story};
  nodes.crash_shard(0, 0, /*within_step=*/false);
  nodes.update(0, "t", "19");
  nodes.settle();
}

void restart_in_drain(std::ostream* story) {
  slow_copies nodes{story};
  nodes.drain(0, 30s);
  nodes.pass(1s);
  nodes.track(1, "t", "0");
  nodes.untrack(1, "t", "0");
  nodes.crash_shard(0, 0, /*within_step=*/false);
  if (nodes.run_until(nodes.now() + 10s, [&] { return nodes.sees(1, "t", "0"); }))
    throw violation("S29: a user who has moved and left returns");
}

} // namespace rollcall::sim

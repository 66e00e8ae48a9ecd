// A simulated cluster that has settled. A frame takes 1 ms.
#pragma once

#include "sim/world.hpp"

namespace rollcall::cluster::test {

struct running_cluster : sim::world {
  explicit running_cluster(sim::settings settings) : sim::world{1, std::move(settings)} {
    start_all();
    pass(std::chrono::seconds{5});
  }
  void pass(instant time) { run_until(now() + time); }
  /// Returns the key.
  std::string join(int node, std::string_view topic = "t") {
    auto key = "k" + std::to_string(++keys);
    track(node, topic, key);
    return key;
  }
  /// Makes n0 update one presence. Returns the number of heartbeats that it sends.
  std::uint64_t load(int per_step, instant step, instant duration) {
    track(0, "t", "busy");
    const auto before = heartbeats();
    for (const auto end = now() + duration; now() < end; pass(step))
      for (int i = 0; i < per_step; ++i) update(0, "t", "busy");
    return heartbeats() - before;
  }
  std::uint64_t heartbeats() const {
    return machine(0).stats().frames_out[static_cast<std::size_t>(frame_kind::heartbeat)];
  }

  int keys = 0;
};

/// Returns a cluster in which only a tick flushes, after the first change.
inline sim::settings batching(int nodes, int shards = 1) {
  auto settings = sim::settings::calm(nodes);
  settings.shards = shards;
  settings.options.flush_interval = std::chrono::minutes{1};
  return settings;
}

} // namespace rollcall::cluster::test

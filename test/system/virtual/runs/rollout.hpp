// Each process of a run has its own limits and timeouts, as in the middle of a rollout.
#pragma once

#include "cluster/runtime/caf_system.hpp"
#include "rollcall/rollcall.hpp"
#include "sim/random.hpp"

namespace runs {

class rollout {
public:
  explicit rollout(std::uint64_t seed) : random_(seed, "rollout") {}

  /// The lowest limits still fit the presences of all workloads.
  void vary(rollcall::tracker_options& options) {
    if (random_.chance(0.3)) return;
    auto& most = options.limits;
    most.max_topic_bytes = random_.pick<std::size_t>({16, 200, most.max_topic_bytes});
    most.max_key_bytes = random_.pick<std::size_t>({24, 200, most.max_key_bytes});
    most.max_meta_bytes = random_.pick<std::size_t>({100, 1000, most.max_meta_bytes});
    most.max_meta_depth = random_.pick<std::size_t>({1, 4, most.max_meta_depth});
    if (random_.chance(0.3)) // It is the least that is valid.
      most.max_frame_bytes = most.max_topic_bytes + most.max_key_bytes + most.max_meta_bytes + 1024;
    options.link_grace = one_of({3000, 4000});
  }

  /// As the manual requires, each timeout is at least twice the keepalive of any node.
  void vary(rollcall::link_timeouts& timeouts) {
    if (random_.chance(0.3)) return;
    timeouts.keepalive = one_of({1000, 2000});
    timeouts.silence = one_of({4000, 5000, 7000});
    timeouts.connect += one_of({0, 1000});
    timeouts.handshake += one_of({0, 2000});
  }

  /// CAF's own timeout would close idle links.
  void vary(caf::actor_system_config& config) {
    if (random_.chance(0.8)) return;
    using namespace rollcall::compat;
    set_config(config, config_key("middleman.connection-timeout"), caf::timespan{one_of({1, 500})});
  }

private:
  rollcall::millis one_of(std::initializer_list<int> ms) {
    return rollcall::millis{random_.pick(ms)};
  }

  rollcall::sim::random random_;
};

} // namespace runs

// The timeouts of a failover, which follow from the Phoenix tracker's `down_period`.
#pragma once

#include <algorithm>
#include <chrono>

namespace rollcall::phoenix {

/// Steady time.
using instant = std::chrono::milliseconds;

struct timeouts {
  explicit constexpr timeouts(instant down_period)
      : detection(std::clamp(down_period / 6, instant{2000}, instant{5000})),
        progress(std::max(down_period, 3 * detection)) {}

  /// How long an Erlang node may take to respond, and how long a bridge may reach fewer nodes than
  /// another. Twice this time leaves most of `down_period` for the takeover. The lower bound covers
  /// a dial and a discovery, and the upper bound is the default timeout of rollcall's own links.
  instant detection;
  /// How long a Phoenix shard, or a handover that waits for one, may make no progress.
  instant progress;
};

} // namespace rollcall::phoenix

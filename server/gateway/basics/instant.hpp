// A point in time. The logic never reads a clock: it gets the time from its caller.
#pragma once

#include "base/running_clock.hpp"

#include <algorithm>
#include <chrono>

namespace rollcall::gateway {

using instant = std::chrono::steady_clock::time_point;

/// Converts a past time of the steady clock, such as one that a peer has given as an age. After
/// several freezes, the result for a time before the last one may be too late, but never early.
constexpr instant running_time_at(const cluster::running_clock& clock, instant real) noexcept {
  return std::max(real - clock.frozen_time(), std::min(real, clock.resumed_at()));
}

} // namespace rollcall::gateway

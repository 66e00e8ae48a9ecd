// The running time of this process (base/running_clock.hpp).
//
// Timers count real time. After a freeze, the timer of such a deadline therefore fires early, and
// its owner must set it again.
//
// Thread-safety: any thread.
#pragma once

#include "base/running_clock.hpp"

namespace rollcall::cluster {

/// It is a clock in the sense of `std::chrono`. In a virtual cluster, it is that of the process
/// whose code runs.
struct process_clock {
  using time_point = running_clock::time_point;
  using duration = time_point::duration;
  using rep = duration::rep;
  using period = duration::period;
  static constexpr bool is_steady = false;

  static time_point now() noexcept;
  /// Returns the length of the freezes that `now` has noticed.
  static duration frozen_time() noexcept;
  /// Returns the clock with all freezes up to now.
  static running_clock snapshot() noexcept;

  /// Its owner calls `now` at least once in each `running_clock::tick`. While no ticker exists, a
  /// freeze cannot be told from idleness, so all time counts.
  class ticker {
  public:
    ticker() noexcept;
    ~ticker();
    ticker(const ticker&) = delete;
    ticker& operator=(const ticker&) = delete;
  };
};

} // namespace rollcall::cluster

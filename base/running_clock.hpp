// The rule for all deadlines that judge a peer, a client or a lease: time in which this process did
// not run counts against nobody else.
//
// A process freezes when it is suspended, when its VM migrates, or when it has used up its CPU
// quota. What the others have sent meanwhile waits in its sockets, and a real timer would fire
// before that is read. *Running time* is the steady clock without those freezes.
//
// The owner reads the clock at least once in each `tick`, so a much longer gap was a freeze.
//
// Pure. Thread-safety: none.
#pragma once

#include <chrono>

namespace rollcall::cluster {

class running_clock {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = time_point::duration;

  /// With a shorter one, an idle node would take noticeably more CPU time.
  static constexpr std::chrono::milliseconds tick{400};
  /// A tick may be late by two periods of a container's CPU quota.
  static constexpr std::chrono::milliseconds longest_gap = tick + std::chrono::milliseconds{200};
  /// A freeze counts for this long, so the owner may omit readings that follow another so soon.
  static constexpr std::chrono::milliseconds resolution{5};

  /// Returns the running time. Requires that `real` does not decrease.
  constexpr time_point read(time_point real) noexcept {
    if (const auto gap = real - last_read_; gap > longest_gap) {
      // A process that is throttled all the time may run unseen between two freezes. It must still
      // detect failures.
      const bool is_throttled = last_read_ - frozen_ - longest_gap < resumed_at_;
      frozen_ += gap - (is_throttled ? tick : resolution);
      resumed_at_ = real - frozen_;
    }
    last_read_ = real;
    return real - frozen_;
  }

  /// Counts all the time since the last reading. It is for an owner that has not ticked.
  constexpr void skip_to(time_point real) noexcept { last_read_ = real; }

  /// Returns how far the running time is behind the steady clock.
  constexpr duration frozen_time() const noexcept { return frozen_; }

  /// Returns the running time at which the last freeze ended.
  constexpr time_point resumed_at() const noexcept { return resumed_at_; }

private:
  time_point last_read_{};
  time_point resumed_at_ = time_point::min();
  duration frozen_{0};
};

} // namespace rollcall::cluster

// Decides whether a thread without work polls for a moment before it sleeps.
//
// Polling pays when the next message is only microseconds away: it saves the sender a system call
// and the thread its wake-up. Otherwise it wastes CPU time, and on a busy machine it even delays
// the sender. So each poll in vain doubles the number of sleeps until the next attempt.
//
// Pure: no clock. Thread-safety: none.
#pragma once

#include <algorithm>

namespace rollcall::cluster {

class poll_backoff {
public:
  /// When polling never pays, one of this many sleeps is preceded by a poll.
  static constexpr unsigned max_interval = 256;

  /// Call it each time that the thread runs out of work.
  bool should_poll() noexcept {
    if (++skipped_ < interval_) return false;
    skipped_ = 0;
    return true;
  }
  void record(bool found_work) noexcept {
    interval_ = found_work ? 1 : std::min(2 * interval_, max_interval);
  }

private:
  unsigned interval_ = 1;
  unsigned skipped_ = 0;
};

} // namespace rollcall::cluster

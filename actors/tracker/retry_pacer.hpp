// Spaces out the retries of all sessions of a tracker.
//
// With a pause of its own for each session, the rate of retries would grow with their number, and
// enough of them would keep a shard overloaded. Here the rate halves when their pauses double,
// until the shard can serve it.
//
// Pure: no CAF, no clock. Thread-safety: any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <mutex>

namespace rollcall::actors {

class retry_pacer {
public:
  /// With the shortest pause, these are 20,000 a second, or about a tenth of what a shard serves.
  static constexpr int retries_per_pause = 2000;

  /// Returns how long the next session must wait, which is at least `pause`.
  std::chrono::milliseconds reserve(std::chrono::nanoseconds now, std::chrono::nanoseconds pause) {
    const std::lock_guard guard{mutex_};
    latest_ = std::max(latest_, now) + pause / retries_per_pause;
    return std::chrono::floor<std::chrono::milliseconds>(latest_ - now + pause);
  }

private:
  std::mutex mutex_;
  std::chrono::nanoseconds latest_{0};
};

} // namespace rollcall::actors

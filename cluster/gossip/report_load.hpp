// Decides whether a tracker is busy with reporting the changes of its peers.
//
// A handler and each subscriber pay for every diff, however small it is. If that cost is high, the
// shards take their frames together (`frames_in`), which also asks the peers to batch.
//
// Pure: no clock. Thread-safety: any thread. The shards of a tracker share one object.
#pragma once

#include "base/instant.hpp"

#include <chrono>
#include <cstddef>
#include <mutex>

namespace rollcall::cluster {

/// What it took to pass the diffs of one step to the handler and the subscribers.
struct report_cost {
  std::chrono::microseconds start{0};
  std::chrono::microseconds end{0};
  std::size_t messages = 0;   ///< The diffs that were sent to subscribers.
  std::size_t unanswered = 0; ///< The longest backlog of those subscribers.
};

class report_load {
public:
  void record(const report_cost&);
  /// Returns true if reports have recently taken over a tenth of the time, or a subscriber lags.
  bool is_high(instant now) const;

private:
  std::chrono::microseconds excess_at(std::chrono::microseconds now) const noexcept;

  mutable std::mutex mutex_;
  /// A leaky bucket, which reports fill and the time between them drains.
  std::chrono::microseconds excess_{0};
  std::chrono::microseconds last_end_{0};
};

} // namespace rollcall::cluster

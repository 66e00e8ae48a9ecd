// Holds back the work for a tracker or a node until its start has succeeded or failed.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/error.hpp"

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

namespace rollcall::actors {

class start_gate {
public:
  /// Gets the error of the start, which is empty after a success.
  using waiter = std::function<void(const caf::error&)>;

  /// Returns true once the start has succeeded and all earlier waiters have been called.
  bool is_open() const noexcept { return open_.load(std::memory_order_acquire); }
  /// Returns the error of a start that has failed, and otherwise an empty error.
  caf::error failure() const;

  /// Calls the waiter when the result is known, which may be now. Waiters are called in order.
  void wait(waiter);
  /// Sets the result and calls the waiters. Only the first result counts.
  void finish(caf::error result);

private:
  std::atomic<bool> open_{false};
  mutable std::mutex mutex_;
  std::optional<caf::error> result_;
  bool drained_ = false; ///< `finish` has called the last waiter
  std::vector<waiter> waiters_;
};

} // namespace rollcall::actors

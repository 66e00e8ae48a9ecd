// Holds back the work for a tracker, a shard or a node until its start has succeeded or failed.
// Those who wait for the end of a stop use one, too.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/error.hpp"

#include <atomic>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

namespace rollcall::actors {

class start_gate {
public:
  /// Gets the error of the start, which is empty after a success.
  using waiter = std::move_only_function<void(const caf::error&)>;

  /// A start takes milliseconds, so only one that hangs lets this many operations arrive. They
  /// take about 100 MB.
  static constexpr std::size_t max_held = 262'144;

  /// Returns true once the start has succeeded and all held operations have been released.
  bool is_open() const noexcept { return open_.load(std::memory_order_acquire); }
  /// Returns the error of a start that has failed, and otherwise an empty error.
  caf::error failure() const;

  /// Calls the operation when the result is known, which may be now. Operations are called in
  /// order. If `max_held` are waiting, this one gets `limit_reached` at once.
  void hold(waiter operation);
  /// Is like `hold`, for an operation that has passed the gate before a restart. It precedes those
  /// that have not, and is never rejected.
  void hold_again(waiter operation);
  /// Calls the waiter after the held operations, when the gate has opened or the start has failed.
  void wait(waiter);
  /// Sets the result, and calls the operations and the waiters. Only the first result counts.
  void finish(caf::error result);
  /// Holds operations again, until the next `finish`. That call must not overlap an earlier one.
  void restart();

private:
  void queue_or_call(std::vector<waiter>& queue, waiter);

  std::atomic<bool> open_{false};
  mutable std::mutex mutex_;
  std::optional<caf::error> result_;
  bool drained_ = false; ///< `finish` has called the last operation
  std::vector<waiter> held_again_;
  std::vector<waiter> held_;
  std::vector<waiter> waiters_;
};

} // namespace rollcall::actors

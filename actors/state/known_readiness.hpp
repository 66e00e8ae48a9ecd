// What the readiness checks of a tracker have found out so far. Any thread may use it.
#pragma once

#include "rollcall/options.hpp"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>

namespace rollcall::actors {

class known_readiness {
public:
  /// Returns true once a check with at least this `alone_after` has found the tracker ready.
  bool is_ready(millis alone_after) const {
    const std::lock_guard guard{mutex_};
    return ready_with_ && *ready_with_ >= alone_after;
  }
  void set_ready(millis alone_after) {
    const std::lock_guard guard{mutex_};
    ready_with_ = std::max(ready_with_.value_or(alone_after), alone_after);
  }

  std::atomic<bool> was_complete{false};    ///< See `completeness_watch`.
  std::atomic_flag has_warned_of_exclusion; ///< All readiness checks share one warning.

private:
  mutable std::mutex mutex_;
  std::optional<millis> ready_with_; ///< the longest `alone_after` of a check that has succeeded
};

} // namespace rollcall::actors

// What the readiness checks of a tracker have found out so far. Any thread may use it.
#pragma once

#include "rollcall/options.hpp"

#include <algorithm>
#include <atomic>

namespace rollcall::actors {

class known_readiness {
public:
  /// Returns true once a check with at least this `alone_after` has found the tracker ready.
  bool is_ready(millis alone_after) const noexcept { return ready_with_ >= alone_after.count(); }
  void set_ready(millis alone_after) noexcept {
    const auto wanted = std::max(alone_after, millis{0}).count();
    auto known = ready_with_.load();
    while (known < wanted && !ready_with_.compare_exchange_weak(known, wanted)) {
    }
  }

  std::atomic<bool> was_complete{false}; ///< See `completeness_watch`.
  /// A subscription has come before readiness, so its first state may have waited.
  std::atomic<bool> has_early_subscriber{false};
  /// The application has read a list. Readiness is never lost, so only that read is checked.
  std::atomic<bool> has_checked_read{false};
  std::atomic_flag has_warned_of_exclusion; ///< All readiness checks share one warning.

private:
  /// The longest `alone_after` of a check that has succeeded, or -1.
  std::atomic<millis::rep> ready_with_{-1};
};

} // namespace rollcall::actors

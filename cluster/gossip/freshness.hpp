// Decides whether our copy of a peer's slice is out of date.
//
// A link that is up proves little: it may lose every large frame, or be too slow for the rate of
// changes. So this class looks at progress only.
//
// Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"
#include "crdt/delta.hpp"

#include <algorithm>
#include <optional>

namespace rollcall::cluster {

/// A copy is behind if a change takes longer than this to be merged.
inline constexpr instant behind_after{10'000};

class freshness {
public:
  /// Call at each tick while the copy has a gap. A gap that is always open is harmless if the
  /// prefix keeps reaching the announced clock of a moment ago.
  void check_gap(crdt::clock_value prefix, crdt::clock_value announced, instant now) noexcept {
    catch_up_overdue_ = catch_up_ && now - catch_up_->since > behind_after;
    const bool overdue = target_ && now - target_->since > behind_after;
    if (target_ && prefix < target_->clock) {
      gap_overdue_ = gap_overdue_ || overdue;
      return;
    }
    gap_overdue_ = gap_overdue_ && overdue;
    target_ = {std::max(announced, prefix + 1), now};
  }

  void close_gap() noexcept {
    target_.reset();
    gap_overdue_ = false;
  }

  bool is_gap_overdue() const noexcept { return gap_overdue_; }

  /// Call when the copy or its gap has changed. A catch-up ends each time the copy is whole.
  void record_copy(crdt::clock_value whole_at, bool lacks_changes, instant now) noexcept {
    if (lacks_changes && catch_up_ && catch_up_->clock == whole_at) return;
    catch_up_ = lacks_changes ? std::optional{target{whole_at, now}} : std::nullopt;
    catch_up_overdue_ = false;
  }
  bool is_catching_up() const noexcept { return catch_up_.has_value(); }
  bool is_catch_up_overdue() const noexcept { return catch_up_overdue_; }

  /// Call for a frame that arrives while the link is not receiving slowly. It had no queue.
  void record_idle_link(instant now) noexcept {
    queued_for_ = instant{0};
    measured_at_ = now;
  }

  /// Call for a pushed frame. `stamp` is the sender's wall clock at the oldest change in it.
  void record_push(instant stamp, instant now) noexcept;

  /// True if the last pushed frame was queued for too long. Such frames leave no gap.
  bool is_lagging() const noexcept { return queued_for_ > behind_after; }

private:
  struct target {
    crdt::clock_value clock;
    instant since;
  };

  std::optional<target> target_;   ///< The clock that the prefix has to reach next.
  std::optional<target> catch_up_; ///< The clock at which the copy was whole before it.
  /// The arrival time minus the stamp, for a frame that is not queued. It cancels the offset
  /// between the two clocks.
  std::optional<instant> base_lag_;
  instant queued_for_{0};  ///< The time that the last frame spent in queues.
  instant measured_at_{0}; ///< When that frame arrived.
  bool gap_overdue_ = false;
  bool catch_up_overdue_ = false;
};

} // namespace rollcall::cluster

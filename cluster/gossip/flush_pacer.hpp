// Decides for how long a shard collects changes after a flush.
//
// A frame for each change gives the shortest delay, and costs CPU time and bytes for each peer. So
// the window is zero while that cost is small. It grows to the full window with the rate of
// changes and the number of peers, and while a peer is busy or slow to acknowledge.
//
// A dispatch or a sync may ask for a *push*, which sends the changes before the window ends. Pushes
// have a budget, since they would otherwise undo the batching.
//
// Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"
#include "crdt/delta.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

namespace rollcall::cluster {

/// The default of `flush_interval`.
inline constexpr instant default_flush_window{25};

/// Tells from the acknowledgements of one peer whether it or its link is slow.
class ack_timer {
public:
  /// Next to a longer round trip, the window adds little delay.
  static constexpr instant max_round_trip = 2 * default_flush_window;
  /// A peer counts as busy for this time after it has said so. Its renewals add 6 % to the frames.
  static constexpr instant busy_period{500};

  /// A frame up to that clock has asked for an acknowledgement.
  void requested(crdt::clock_value, instant now) noexcept;
  void acknowledged(crdt::clock_value, instant now) noexcept;
  void said_busy(instant now) noexcept { busy_until_ = now + busy_period; }
  bool is_busy(instant now) const noexcept { return now < busy_until_; }
  bool is_slow(instant now) const noexcept {
    return is_busy(now) || now < slow_until_
           || (requested_at_ && now - *requested_at_ > max_round_trip);
  }
  /// Returns the shortest of the last round trips, so that pauses of a shared host do not count.
  instant round_trip() const noexcept { return std::ranges::min(delays_); }

private:
  std::array<instant, 8> delays_{};     ///< The last round trips, oldest first.
  std::optional<instant> requested_at_; ///< The time of the oldest open request.
  crdt::clock_value clock_ = 0;
  instant slow_until_ = instant::min();
  instant busy_until_ = instant::min();
};

class flush_pacer {
public:
  explicit flush_pacer(const tracker_options&) noexcept;

  /// Counts the changes that the shards of the tracker have made since the previous call.
  void count_changes(std::uint64_t changes, instant now) noexcept;
  /// Counts a flush. Returns true if its frame must ask for an acknowledgement.
  bool count_flush(std::int64_t peers, instant now) noexcept;

  /// Returns the longest window, which the options determine.
  instant full_window(std::int64_t peers) const noexcept;
  /// Returns the window that follows the last flush if no link is slow. `round_trip` is that of
  /// the nearest peer.
  instant window(std::int64_t peers, instant round_trip = {}) const noexcept;

  /// Returns true if the budget allows a push of so many frames, and charges it.
  bool try_push(std::uint64_t frames, instant now) noexcept;
  /// The same for a push that reaches a peer which is slow or busy.
  bool try_push_to_slow(instant now) noexcept;
  /// The same for a denied push that a leave would overtake. `shares` shards divide the budget.
  bool try_flush_before_leave(std::uint64_t shares, instant now) noexcept;
  /// Returns when to flush in place of a push that was denied: at the end of the default window.
  instant push_deadline(std::int64_t peers) const noexcept;

private:
  bool adapts(std::int64_t peers) const noexcept;

  instant flush_interval_;
  std::int64_t max_frames_per_second_;
  bool is_fixed_;         ///< The options ask for more batching than the defaults.
  std::int64_t rate_ = 0; ///< A moving average of the changes per second.
  instant counted_at_{0};
  instant flushed_at_{0};
  unsigned burst_ = 0; ///< The number of flushes in the millisecond `flushed_at_`.
  unsigned flushes_ = 0;
  instant pushes_paid_at_ = instant::min();
  instant slow_pushes_paid_at_ = instant::min();
  instant leave_flushes_paid_at_ = instant::min();
};

} // namespace rollcall::cluster

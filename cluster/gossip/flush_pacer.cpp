#include "cluster/gossip/flush_pacer.hpp"

#include <algorithm>

namespace rollcall::cluster {

namespace {

/// Up to this many changes per second are sent one by one to up to `few_peers` peers. That takes
/// a fraction of one core. A caller that tracks in a loop is faster, so its changes are batched.
constexpr std::int64_t max_unbatched_rate = 6000;
constexpr std::int64_t few_peers = 3;
/// On a host that is short of CPU time, that caller stays below the limit, but round trips take
/// milliseconds. Above this rate, the window is therefore a few round trips long.
constexpr std::int64_t busy_rate = 1000;
constexpr int round_trips_per_window = 4;
/// With this many peers, the default window alone gives the default `max_frames_per_second`.
constexpr std::int64_t many_peers = 25;
/// The span of the moving average. It is longer than the default window, so that the rate does not
/// fall to zero between two batches.
constexpr std::int64_t rate_span_ms = 40;
/// The window is full long before this rate. The limit lets the average recover soon after a burst.
constexpr std::int64_t max_counted_rate = 16 * max_unbatched_rate;
/// More flushes in one millisecond are a burst, which the average would notice too late.
constexpr unsigned max_flushes_per_ms = 16;
/// Acknowledgements then add 3 % to the number of frames.
constexpr unsigned flushes_per_ack = 32;
/// This is the rate of the default `max_frames_per_second`, which takes about a tenth of a core.
constexpr instant time_per_frame{1};
/// Rare messages to a slow peer do not wait, and frequent ones add a tenth to its frames.
constexpr instant time_per_slow_push = 10 * default_flush_window;
/// Such a flush also ends a window, so frequent ones add about a quarter to the frames.
constexpr instant time_per_leave_flush = 2 * default_flush_window;

/// A token bucket that is kept as the time at which all earlier costs are paid off.
/// The default debt allows a burst of a hundred frames.
bool try_spend(instant& paid_at, instant cost, instant now,
               instant max_debt = instant{100}) noexcept {
  if (paid_at > now + max_debt) return false;
  paid_at = std::max(paid_at, now) + std::min(cost, time_per_slow_push);
  return true;
}

} // namespace

void ack_timer::requested(crdt::clock_value clock, instant now) noexcept {
  if (requested_at_) return;
  requested_at_ = now;
  clock_ = clock;
}

void ack_timer::acknowledged(crdt::clock_value clock, instant now) noexcept {
  if (!requested_at_ || clock < clock_) return;
  // Batching empties the queue of a slow link, which then looks fast. So batching lasts much longer
  // than the delay that caused it. The limit is for a peer that was merely suspended.
  constexpr int penalty = 100;
  constexpr instant max_penalty{10'000};
  std::shift_left(delays_.begin(), delays_.end(), 1);
  delays_.back() = now - *requested_at_;
  const auto excess = delays_.back() - max_round_trip;
  slow_until_ = std::max(slow_until_, now + std::min(penalty * excess, max_penalty));
  requested_at_.reset();
}

flush_pacer::flush_pacer(const tracker_options& options) noexcept
    : flush_interval_(options.flush_interval),
      max_frames_per_second_(static_cast<std::int64_t>(options.max_frames_per_second)),
      is_fixed_(options.flush_interval > tracker_options{}.flush_interval
                || options.max_frames_per_second < tracker_options{}.max_frames_per_second) {}

void flush_pacer::count_changes(std::uint64_t changes, instant now) noexcept {
  const auto elapsed = std::max<std::int64_t>(0, (now - counted_at_).count());
  counted_at_ = now;
  const auto span = std::max(elapsed, rate_span_ms);
  const auto added = static_cast<std::int64_t>(changes) * 1000;
  rate_ = std::min((rate_ * (span - elapsed) + added) / span, max_counted_rate);
}

bool flush_pacer::count_flush(std::int64_t peers, instant now) noexcept {
  burst_ = now == flushed_at_ ? burst_ + 1 : 1;
  flushed_at_ = now;
  return adapts(peers) && ++flushes_ % flushes_per_ack == 0;
}

bool flush_pacer::adapts(std::int64_t peers) const noexcept {
  return !is_fixed_ && peers > 0 && peers < many_peers;
}

instant flush_pacer::full_window(std::int64_t peers) const noexcept {
  return std::max(flush_interval_, instant{peers * 1000 / max_frames_per_second_});
}

instant flush_pacer::window(std::int64_t peers, instant round_trip) const noexcept {
  const auto full = full_window(peers);
  if (!adapts(peers)) return full;
  // The frames of a cluster grow with the square of its size. The cube makes their total fall.
  const auto cube = [](std::int64_t x) { return x * x * x; };
  const auto limit = max_unbatched_rate * cube(few_peers) / cube(std::max(peers, few_peers));
  instant least{burst_ < max_flushes_per_ms ? 0 : 1};
  // The clock's resolution can make any round trip look 1 ms longer.
  if (rate_ > busy_rate)
    least = std::max(least, round_trips_per_window * (round_trip - instant{1}));
  if (rate_ <= limit) return std::min(full, least);
  // The window starts with a step, and then grows with the square of the rate. Small batches would
  // keep a caller that tracks in a loop just at the limit, above all if several shards divide them.
  constexpr std::int64_t first_batch = 64;
  return std::min(full, std::max(least, instant{first_batch * 1000 * rate_ * rate_ / cube(limit)}));
}

bool flush_pacer::try_push(std::uint64_t frames, instant now) noexcept {
  return try_spend(pushes_paid_at_, time_per_frame * static_cast<std::int64_t>(frames), now);
}

bool flush_pacer::try_push_to_slow(instant now) noexcept {
  return try_spend(slow_pushes_paid_at_, time_per_slow_push, now);
}

bool flush_pacer::try_flush_before_leave(std::uint64_t shares, instant now) noexcept {
  return try_spend(leave_flushes_paid_at_, time_per_leave_flush * static_cast<std::int64_t>(shares),
                   now, 10 * time_per_leave_flush);
}

instant flush_pacer::push_deadline(std::int64_t peers) const noexcept {
  return flushed_at_ + std::max(default_flush_window, time_per_frame * peers);
}

} // namespace rollcall::cluster

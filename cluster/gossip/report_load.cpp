#include "cluster/gossip/report_load.hpp"

#include <algorithm>
#include <cstdint>

namespace rollcall::cluster {

namespace {

using micros = std::chrono::microseconds;

/// Unbatched diffs may then cost a tenth of one core.
constexpr int idle_per_work = 9;
/// A shorter backlog delays a change less than a flush window does.
constexpr micros tolerated_excess{10'000};
/// A subscriber's own thread takes at least this long to wake up and to answer.
constexpr micros cost_per_message{3};
/// A sender's burst has up to 16 frames, which says nothing about the subscriber.
constexpr std::size_t tolerated_unanswered = 16;
/// A dozen diffs for a subscriber that lags make the load high. A short pause of its thread does
/// not.
constexpr micros cost_of_lag{1000};

} // namespace

void report_load::record(const report_cost& report) {
  auto cost =
      report.end - report.start + cost_per_message * static_cast<std::int64_t>(report.messages);
  if (report.unanswered > tolerated_unanswered) cost += cost_of_lag;
  // One large diff, or one pause of the thread, is no load.
  cost = std::min(cost, tolerated_excess / 2);
  const std::lock_guard guard{mutex_};
  excess_ = std::min(excess_at(report.start) + cost, 2 * tolerated_excess);
  last_end_ = std::max(last_end_, report.end);
}

bool report_load::is_high(instant now) const {
  const std::lock_guard guard{mutex_};
  return excess_at(now) > tolerated_excess;
}

micros report_load::excess_at(micros now) const noexcept {
  const auto idle = std::max(micros{0}, now - last_end_);
  return std::max(micros{0}, excess_ - idle / idle_per_work);
}

} // namespace rollcall::cluster

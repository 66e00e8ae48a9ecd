#include "gateway/load/poll_backpressure.hpp"

#include "gateway/basics/timing.hpp"
#include "gateway/load/load_control.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

void poll_backpressure::entry::on_response(instant now) noexcept {
  if (!due_) due_ = now + timing::poll_round_trip;
}

void poll_backpressure::entry::on_acknowledged(instant now) noexcept {
  was_in_time_ = now < due_.value_or(instant::max());
  due_.reset();
  release();
}

bool poll_backpressure::entry::may_hold(instant now) const noexcept {
  return was_in_time_ && topics_.empty() && now < due_.value_or(instant::max());
}

void poll_backpressure::entry::hold(std::vector<std::string> topics, instant now) {
  holds_until_ = due_.value_or(now + timing::poll_round_trip);
  topics_.reserve(topics.size());
  for (auto& topic : topics) {
    all_.holds_[topic].insert(holds_until_);
    topics_.push_back(std::move(topic));
  }
}

void poll_backpressure::entry::release() noexcept {
  for (const auto& topic : std::exchange(topics_, {})) {
    const auto ends = all_.holds_.find(topic);
    ends->second.erase(ends->second.find(holds_until_));
    if (ends->second.empty()) all_.holds_.erase(ends);
  }
}

bool poll_backpressure::delays(const std::string& topic, instant now) noexcept {
  constexpr int time_per_wait = 5;
  const auto ends = holds_.find(topic);
  if (ends == holds_.end() || ends->second.upper_bound(now) == ends->second.end()
      || repaid_at_ - now >= (time_per_wait - 1) * max_wait)
    return false;
  // After a longer gap, the backend has not been waiting all the time.
  const auto waited = std::min<instant::duration>(now - std::exchange(last_delay_, now),
                                                  2 * load_control::retry_interval);
  repaid_at_ = std::max(repaid_at_, now) + time_per_wait * waited;
  return true;
}

} // namespace rollcall::gateway

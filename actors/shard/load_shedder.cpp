#include "actors/shard/load_shedder.hpp"

#include <algorithm>

namespace rollcall::actors {

namespace {

constexpr auto probe_interval = load_shedder::max_wait / 10;
/// The probes cannot measure less work than this, so less does not count as a change.
constexpr double resolution_us = std::chrono::microseconds{probe_interval}.count();
/// The backlog must grow for three seconds. Clients that all reconnect at once take less.
constexpr int samples_of_overload = 4;

} // namespace

load_shedder::counts load_shedder::backlog() const noexcept {
  counts result{};
  for (std::size_t i = 0; i < work_kinds; ++i)
    result[i] = arrived_[i].load(std::memory_order_relaxed) - departed_[i];
  return result;
}

double load_shedder::work_of(const counts& messages) const noexcept {
  double sum = 0;
  for (std::size_t i = 0; i < index(work_kind::internal); ++i)
    if (served_[i] != 0)
      sum += static_cast<double>(messages[i]) * static_cast<double>(spent_us_[i])
             / static_cast<double>(served_[i]);
  return sum;
}

void load_shedder::detect_bursts() noexcept {
  const auto current = backlog();
  const auto growth = work_of(current) - work_of(largest_);
  if (growth < -resolution_us) has_shrunk_ = true;
  if (growth < 0) return;
  largest_ = current;
  has_bursts_ = has_shrunk_;
}

// The last of several close bursts may have arrived already. So until the backlog grows again,
// calls may wait as long as they did before. A steady load and long waves get no such allowance.
void load_shedder::begin_overload(cluster::instant now) noexcept {
  is_overloaded_ = true;
  if (!has_bursts_ || longest_wait_ > samples_of_overload * max_wait) return;
  allowed_wait_ = longest_wait_ + probe_interval; // A probe measures up to that much too little.
  allowance_ends_ = now + allowed_wait_;
}

load_shedder::verdict load_shedder::count_departure(work_kind kind, cluster::instant now) {
  ++departed_[index(kind)];
  ++served_[index(kind)];
  is_rejecting_ = false;
  verdict result;
  if (now >= next_probe_ && std::ranges::max(backlog()) > 1) {
    next_probe_ = now + probe_interval;
    if (probes_.empty()) { // A backlog begins.
      is_overloaded_ = has_shrunk_ = has_bursts_ = false;
      allowed_wait_ = longest_wait_ = max_wait;
      samples_ = 0;
      served_ = spent_us_ = largest_ = {};
      next_sample_ = now;
    }
    detect_bursts();
    probes_.push_back({now, arrived_[index(work_kind::query)].load(std::memory_order_relaxed)});
    result.send_probe = true;
  }
  wait_ = probes_.empty() ? cluster::instant{0} : now - probes_.front().sent;
  longest_wait_ = std::max(longest_wait_, wait_);
  if (allowed_wait_ > max_wait
      && (now >= allowance_ends_ || work_of(backlog()) > work_of(trough_) + resolution_us))
    allowed_wait_ = max_wait;
  if (probes_.empty() || now < next_sample_) return result;

  next_sample_ = now + max_wait;
  const auto sample = backlog();
  const auto work = work_of(sample);
  if (!is_overloaded_ || work < work_of(trough_)) trough_ = sample;
  // An overload may come in waves, so a backlog that shrinks has recovered only at a new low.
  const bool is_lowest = samples_ == 0 || work <= work_of(burst_);
  const bool is_highest = work > work_of(peak_);
  if (is_lowest || is_highest) {
    peak_ = sample;
    peaks_ = is_lowest ? 1 : peaks_ + 1;
  }
  if (++samples_ < samples_of_overload || is_lowest) burst_ = sample;
  // A steady overload adds more than this share to what its first seconds have brought.
  const bool exceeds_burst = work > work_of(burst_) * (1 + 1.0 / samples_of_overload);
  const bool keeps_growing = is_highest && peaks_ >= samples_of_overload && exceeds_burst;
  if (!is_overloaded_ && keeps_growing && wait_ > 2 * max_wait) begin_overload(now);
  result.log_overload = is_overloaded_;
  return result;
}

void load_shedder::count_time(work_kind kind, std::chrono::microseconds time) noexcept {
  spent_us_[index(kind)] += time.count();
  if (kind != work_kind::track && kind != work_kind::change && kind != work_kind::dispatch) return;
  time_for_rejections_ = std::clamp<std::chrono::microseconds>(
      time_for_rejections_ + (is_rejecting_ ? -time : 7 * time), -max_wait, max_wait);
}

bool load_shedder::shed() noexcept {
  is_rejecting_ = is_overloaded_ && wait_ > allowed_wait_ && time_for_rejections_.count() >= 0;
  return is_rejecting_;
}

void load_shedder::probe_returned() {
  // CAF handles some messages that the shard cannot count.
  departed_[index(work_kind::query)] = probes_.front().queries;
  probes_.pop_front();
}

} // namespace rollcall::actors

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

void load_shedder::note_shrinking() noexcept {
  const auto current = backlog();
  const auto growth = work_of(current) - work_of(largest_);
  if (growth >= 0) largest_ = current;
  if (growth < -resolution_us) has_shrunk_ = true;
}

// The last of several bursts may have arrived already. So until the backlog grows again, calls may
// wait as long as they could while the overload was being detected.
void load_shedder::update_wait_for_bursts() noexcept {
  if (!is_overloaded_)
    allowed_wait_ = std::max(allowed_wait_, wait_);
  else if (work_of(backlog()) > work_of(trough_) + resolution_us)
    allowed_wait_ = max_wait;
}

load_shedder::verdict load_shedder::count_departure(work_kind kind, cluster::instant now) {
  ++departed_[index(kind)];
  ++served_[index(kind)];
  is_rejecting_ = false;
  verdict result;
  if (now >= next_probe_ && std::ranges::max(backlog()) > 1) {
    next_probe_ = now + probe_interval;
    if (probes_.empty()) { // A backlog begins.
      is_overloaded_ = has_shrunk_ = false;
      allowed_wait_ = max_wait;
      samples_ = 0;
      served_ = spent_us_ = largest_ = {};
      next_sample_ = now;
    }
    note_shrinking();
    probes_.push_back({now, arrived_[index(work_kind::query)].load(std::memory_order_relaxed)});
    result.send_probe = true;
  }
  wait_ = probes_.empty() ? cluster::instant{0} : now - probes_.front().sent;
  if (allowed_wait_ > max_wait) update_wait_for_bursts();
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
  if (is_highest && peaks_ >= samples_of_overload && exceeds_burst && wait_ > 2 * max_wait)
    is_overloaded_ = true;
  // If this backlog grows again, it comes from several bursts and not from a steady load.
  if (has_shrunk_ && !is_overloaded_)
    allowed_wait_ = std::max(allowed_wait_, samples_of_overload * max_wait);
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

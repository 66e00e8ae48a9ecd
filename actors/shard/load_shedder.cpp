#include "actors/shard/load_shedder.hpp"

namespace rollcall::actors {

namespace {

/// A shorter mailbox is not worth a probe.
constexpr std::int64_t min_probed_backlog = 16;
constexpr auto probe_interval = load_shedder::max_wait / 10;
/// The backlog must grow for three seconds. Clients that all reconnect at once take less.
constexpr cluster::instant backlog_sample_interval{1000};
constexpr int samples_of_overload = 4;

} // namespace

bool load_shedder::count_departure() noexcept {
  ++departed_;
  return !probes_.empty() || backlog() >= min_probed_backlog;
}

load_shedder::verdict load_shedder::check(cluster::instant now) {
  verdict result;
  if (now >= next_probe_ && backlog() >= min_probed_backlog) {
    next_probe_ = now + probe_interval;
    probes_.push_back({now, departed_ + backlog() + 1});
    result.send_probe = true;
  }
  if (probes_.empty()) return result;
  wait_ = now - probes_.front().sent;
  if (now < next_sample_) return result;

  next_sample_ = now + backlog_sample_interval;
  const auto calls = backlog() - static_cast<std::int64_t>(probes_.size());
  growing_samples_ = calls > sampled_backlog_ ? growing_samples_ + 1 : 0;
  sampled_backlog_ = calls;
  if (growing_samples_ >= samples_of_overload && wait_ > 2 * max_wait) is_overloaded_ = true;
  result.log_overload = is_overloaded_;
  return result;
}

void load_shedder::probe_returned() {
  departed_ = probes_.front().position; // CAF handles some messages that the shard cannot count.
  probes_.pop_front();
  if (!probes_.empty()) return;
  // The shard has caught up.
  is_overloaded_ = false;
  growing_samples_ = 0;
  sampled_backlog_ = 0;
  next_sample_ = {};
}

} // namespace rollcall::actors

#include "gateway/load/stop_sequence.hpp"

#include "gateway/basics/timing.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

// The handler of the last request gets at least half of its usual time, and all of a short one.
stop_sequence::stop_sequence(instant now, millis answer_timeout,
                             instant::duration frozen_time) noexcept
    : answer_deadline_(
          now
          + std::max(answer_timeout, timing::goodbye + std::min(answer_timeout, timing::goodbye))),
      reading_deadline_(
          now + std::clamp(answer_timeout / 2, timing::goodbye, timing::max_reading_time)),
      last_request_(now),
      last_answer_(now),
      last_response_(now),
      frozen_time_(frozen_time) {}

stop_sequence::phase stop_sequence::step(const status& x, instant now) noexcept {
  if (x.awaits_application) last_answer_ = std::min(now, answer_deadline_);
  if (x.owes_responses && phase_ < phase::writing) last_response_ = now;
  // A proxy may send a POST over an idle connection just as that is closed, and cannot repeat it.
  // Each response closes one of its connections safely, so reading goes on while it uses them up.
  if (std::exchange(proxy_requests_, x.proxy_requests) != x.proxy_requests)
    last_request_ = last_response_ = now;
  if (std::exchange(frozen_time_, x.frozen_time) != x.frozen_time && !is_overdue_)
    handover_deadline_ = now + timing::handover_after_freeze;
  const bool is_busy = x.owes_responses || x.awaits_application || x.awaits_cluster;
  is_overdue_ = now >= last_answer_ + x.max_cluster_wait;
  const bool gives_up = is_overdue_ && (!x.hands_over_leases || now >= handover_deadline_);
  switch (phase_) {
  case phase::reading:
    if ((!x.has_clients && !is_busy)
        || now >= std::min(last_request_ + timing::goodbye, reading_deadline_))
      phase_ = phase::answering;
    break;
  case phase::answering:
    if ((!is_busy && !x.is_reading) || gives_up) phase_ = phase::writing;
    break;
  case phase::writing:
    // Peers bring leases and bans until the exit, and rely on each one that is acknowledged.
    if (x.awaits_cluster && !gives_up) break;
    if (!x.has_clients || now >= last_response_ + timing::goodbye) phase_ = phase::done;
    break;
  case phase::done:
    break;
  }
  return phase_;
}

} // namespace rollcall::gateway

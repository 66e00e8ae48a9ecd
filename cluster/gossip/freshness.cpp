#include "cluster/gossip/freshness.hpp"

#include <utility>

namespace rollcall::cluster {

void freshness::record_push(instant stamp, instant now) noexcept {
  // This covers the jitter of the sender's clock readings and its flush window.
  constexpr instant tolerance{1000};
  const auto lag = now - stamp;
  const auto elapsed = now - std::exchange(measured_at_, now);
  // Rule "clock_step": a queue grows by at most one second per second. If the lag grows faster, the
  // sender's clock was set back, and the queue is assumed to be as long as before.
  const bool clock_was_set = base_lag_ && lag - *base_lag_ > queued_for_ + elapsed + tolerance;
  base_lag_ = clock_was_set ? lag - queued_for_ : std::min(lag, base_lag_.value_or(lag));
  queued_for_ = lag - *base_lag_;
}

} // namespace rollcall::cluster

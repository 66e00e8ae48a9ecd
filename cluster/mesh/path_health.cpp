#include "cluster/mesh/path_health.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh {

void path_health::record_failure(millis age, millis timeout, const failure_times& times) noexcept {
  failed_again_ = true;
  previous_score_ = score_;
  blamed_ = is_blamed();
  saw_silence_ = saw_silence_ && has_stalled();
  if (age >= times.stable_link) {
    *this = {};
  } else if (age >= 2 * timeout) {
    // A path that has failed before may work for a while, until the next large frame.
    score_ = is_failing() ? stall_score : 0;
  } else {
    // The score depends on the age, not on the cause. One end sees silence and the other a closed
    // connection. Both must reach the same verdict, or one of them would keep dialing directly.
    const bool stalled = age >= timeout * 4 / 5;
    score_ = std::min(failing_score, score_ + (stalled ? stall_score : 1));
  }
}

millis path_health::next_retry_delay(const failure_times& times) noexcept {
  if (!is_failing()) return millis{0};
  if (std::exchange(failed_again_, false))
    retry_delay_ = std::clamp(2 * retry_delay_, times.min_path_backoff, times.max_path_backoff);
  return retry_delay_;
}

} // namespace rollcall::cluster::mesh

// Recognizes a network path on which links connect, but do not last.
//
// The usual cause is a tunnel that drops large packets: the handshake succeeds, and the first large
// frame stalls the connection. Reconnecting over the same path would repeat that forever.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/mesh/failure_times.hpp"

namespace rollcall::cluster::mesh {

class path_health {
public:
  /// Records that a direct link has failed at that age. `timeout` was its limit of silence.
  void record_failure(millis age, millis timeout, const failure_times&) noexcept;
  /// This node saw that failure as silence. At least one end of a stalled link does.
  void record_silence() noexcept { saw_silence_ = has_stalled(); }
  /// Takes the last failure back, because the peer was paused.
  void excuse_failure() noexcept { score_ = std::min(score_, previous_score_); }
  /// The peer has neither exited nor paused, so the failures are those of the path.
  void blame() noexcept { blamed_ = is_failing(); }

  bool is_blamed() const noexcept { return blamed_ && is_failing(); }
  bool saw_silence() const noexcept { return saw_silence_; }
  bool has_stalled() const noexcept { return score_ >= stall_score; }
  bool is_failing() const noexcept { return score_ >= failing_score; }
  /// A relayed link has come up. Returns how long to use it before the direct path is tried again,
  /// which doubles if another direct link has failed since the last call.
  millis next_retry_delay(const failure_times&) noexcept;

private:
  /// Two links that stalled make a failing path. Links that are closed at once count for much less,
  /// since a short outage of the whole network does that as well.
  static constexpr unsigned stall_score = 8;
  static constexpr unsigned failing_score = 2 * stall_score;

  unsigned score_ = 0;
  unsigned previous_score_ = 0; ///< Before the last failure.
  bool blamed_ = false;
  bool saw_silence_ = false;
  millis retry_delay_{0};
  bool failed_again_ = false; ///< A direct link has failed since the delay was last raised.
};

} // namespace rollcall::cluster::mesh

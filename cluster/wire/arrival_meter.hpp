// Detects a connection that spends its time in the middle of messages.
//
// On a slow network one frame can take a minute. Its bytes must count as signs of life, and nobody
// must request it again. On a fast network the rest of a message follows at once, so the meter
// stays quiet and costs nothing.
//
// Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"

#include <optional>

namespace rollcall::cluster {

class arrival_meter {
public:
  /// Progress is reported after this much waiting within one `window`.
  static constexpr instant report_after{250};
  static constexpr instant window{1000};

  /// The socket has no more bytes, and a message is incomplete.
  void begin_wait(instant now) noexcept { waiting_since_ = now; }
  bool is_waiting() const noexcept { return waiting_since_.has_value(); }

  /// More bytes have arrived. Returns true if the progress should be reported.
  bool end_wait(instant now) noexcept {
    if (!waiting_since_) return false;
    if (*waiting_since_ - window_start_ > window) restart(*waiting_since_);
    waited_ += now - *waiting_since_;
    waiting_since_.reset();
    if (waited_ < report_after) return false;
    restart(now);
    return true;
  }

private:
  void restart(instant now) noexcept {
    window_start_ = now;
    waited_ = instant{0};
  }

  std::optional<instant> waiting_since_;
  instant window_start_{0};
  instant waited_{0};
};

} // namespace rollcall::cluster

// Measures how far the event loop is behind.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <chrono>

namespace rollcall::gateway {

class lag_meter {
public:
  /// Records how long a socket or a timer has waited for the event loop.
  void record(instant::duration waited, instant now) noexcept {
    if (const auto age = now - period_began_; age >= period) {
      previous_ = age < 2 * period ? current_ : instant::duration{};
      current_ = {};
      period_began_ = now;
    }
    current_ = std::max(current_, waited);
  }

  /// Returns the longest wait of the last 5 to 10 seconds.
  instant::duration longest(instant now) const noexcept {
    const auto age = now - period_began_;
    if (age >= 2 * period) return {};
    return age >= period ? current_ : std::max(current_, previous_);
  }

private:
  static constexpr std::chrono::seconds period{5};

  instant::duration current_{}, previous_{};
  instant period_began_{};
};

} // namespace rollcall::gateway

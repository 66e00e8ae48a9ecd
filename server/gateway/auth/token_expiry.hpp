// Decides when the token of an open socket, long poll or stream has expired.
//
// Neither clock suffices. The steady clock stands still while the host sleeps, and the wall clock
// can be set back. So a token has expired as soon as one of them says so.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <chrono>
#include <optional>

namespace rollcall::gateway {

class token_expiry {
public:
  struct clocks {
    instant steady;                 ///< It includes the freezes of this process.
    std::chrono::milliseconds wall; ///< since 1970
  };

  /// Never expires.
  token_expiry() = default;
  token_expiry(std::optional<std::chrono::seconds> since_1970, clocks now) noexcept {
    if (!since_1970) return;
    wall_deadline_ = *since_1970;
    // The steady clock counts nanoseconds, so it overflows after 292 years.
    const auto wall = std::chrono::floor<std::chrono::seconds>(now.wall);
    const auto near = std::clamp(*since_1970, wall, wall + std::chrono::years{100});
    steady_deadline_ = now.steady + (near - now.wall);
  }

  bool has_passed(clocks now) const noexcept {
    return now.steady >= steady_deadline_
           || std::chrono::floor<std::chrono::seconds>(now.wall) >= wall_deadline_;
  }
  instant steady_deadline() const noexcept { return steady_deadline_; }

private:
  instant steady_deadline_ = instant::max();
  std::chrono::seconds wall_deadline_ = std::chrono::seconds::max();
};

} // namespace rollcall::gateway

// Exponential backoff with jitter.
//
//     random_stream random{seed};
//     backoff wait{{200ms, 5s}};
//     dial_at = now + wait.next(random); // after a failure
//     wait.reset();                      // after a success
//
// Half of each wait is fixed and half is random ("equal jitter"): nodes that lost each
// other at one moment do not reconnect at one moment, and no attempt follows the last one
// at once. The same seed gives the same waits.
#pragma once

#include "base/random_stream.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <limits>

namespace rollcall::cluster {

struct backoff_bounds {
  std::chrono::milliseconds first{200};
  std::chrono::milliseconds most{
      2000}; ///< also the longest delay of a link after a network failure ends
};

class backoff {
public:
  explicit backoff(backoff_bounds bounds) noexcept;

  /// Counts a failure and returns the wait after it: between d/2 and d, where d begins at
  /// `first` and doubles with each failure up to `most`. At least 1 ms.
  std::chrono::milliseconds next(random_stream& random) noexcept {
    return next(random, bounds_.most);
  }
  /// The same with another `most` for this wait.
  std::chrono::milliseconds next(random_stream&, std::chrono::milliseconds most) noexcept;

  void reset() noexcept { failures_ = 0; }

  /// Returns the number of failures since the last reset.
  std::uint32_t failures() const noexcept { return failures_; }

private:
  backoff_bounds bounds_;
  std::uint32_t failures_ = 0;
};

inline backoff::backoff(backoff_bounds bounds) noexcept : bounds_(bounds) {
  using std::chrono::milliseconds;
  // A wait of 0 would be a busy loop.
  bounds_.first = std::max(bounds_.first, milliseconds{1});
  bounds_.most = std::max(bounds_.most, bounds_.first);
}

inline std::chrono::milliseconds backoff::next(random_stream& random,
                                               std::chrono::milliseconds most) noexcept {
  using std::chrono::milliseconds;
  most = std::max(most, bounds_.first);
  auto whole = bounds_.first;
  for (std::uint32_t i = 0; i < failures_ && whole < most; ++i) {
    // compare before doubling: `most` may be anything that fits
    whole = whole > most / 2 ? most : whole * 2;
  }
  if (failures_ < std::numeric_limits<std::uint32_t>::max()) ++failures_;
  const auto fixed = whole / 2;
  const auto rest = static_cast<std::uint64_t>((whole - fixed).count());
  const auto jitter = milliseconds{static_cast<milliseconds::rep>(random.up_to(rest))};
  return std::max(fixed + jitter, milliseconds{1});
}

} // namespace rollcall::cluster

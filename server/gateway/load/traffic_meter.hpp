// Measures how many bytes a socket or a sender has carried in about the last second.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>

namespace rollcall::gateway {

class traffic_meter {
public:
  void add(std::size_t bytes, instant now) noexcept {
    const auto kept = 1 - std::chrono::duration<float>(now - last_).count();
    bytes_ = bytes_ * std::max(kept, 0.0F) + static_cast<float>(bytes);
    last_ = now;
  }
  /// Returns the rate at the last call of `add`.
  float bytes_per_second() const noexcept { return bytes_; }
  /// Returns true after a pause of that length, and below that many bytes per second.
  bool is_quiet(instant::duration pause, float bytes, instant now) const noexcept {
    return now - last_ > pause || bytes_ < bytes;
  }

private:
  instant last_{};
  float bytes_ = 0;
};

} // namespace rollcall::gateway

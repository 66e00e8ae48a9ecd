#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

namespace fanout {

/// Counts durations in buckets that are at most 3 % wide.
class histogram {
public:
  void add(std::int64_t us) {
    const auto value = static_cast<std::uint64_t>(std::max<std::int64_t>(us, 0));
    const auto shift = static_cast<std::size_t>(std::bit_width(value / (2 * steps)));
    ++buckets_[shift * steps + (value >> shift)];
    ++count_;
    max_us_ = std::max(max_us_, us);
  }

  double max_ms() const { return static_cast<double>(max_us_) / 1e3; }

  /// Returns the duration that `share` of the values do not exceed, or 0 without values.
  double quantile_ms(double share) const {
    auto left = share * static_cast<double>(count_);
    for (std::size_t i = 0; i < buckets_.size(); ++i) {
      left -= static_cast<double>(buckets_[i]);
      if (left > 0) continue;
      const auto shift = std::max<std::size_t>(i / steps, 1) - 1;
      return std::min(max_ms(), static_cast<double>((i - shift * steps + 1) << shift) / 1e3);
    }
    return max_ms();
  }

private:
  static constexpr std::size_t steps = 32; ///< Buckets per power of two.
  std::array<std::int64_t, 64 * steps> buckets_{};
  std::int64_t count_ = 0;
  std::int64_t max_us_ = 0;
};

} // namespace fanout

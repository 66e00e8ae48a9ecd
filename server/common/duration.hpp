// Reads durations such as "1500ms", "10s", "20min" and "1h". `format_duration` writes them.
#pragma once

#include "base/text.hpp"

#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

namespace rollcall {

/// Accepts a whole number followed by ms, s, min or h, and "0" without a unit. Returns nothing for
/// other strings, and for more than a year, so that sums of a few durations do not overflow.
inline std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) noexcept {
  constexpr std::int64_t longest_ms = 366LL * 24 * 3'600'000;
  std::int64_t number = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || number < 0 || text.front() == '-') return std::nullopt;
  const std::string_view name{rest, end};
  if (number == 0 && name.empty()) return std::chrono::milliseconds{0};
  for (const auto& unit : duration_units)
    if (unit.name == name && number <= longest_ms / unit.ms)
      return std::chrono::milliseconds{number * unit.ms};
  return std::nullopt;
}

} // namespace rollcall

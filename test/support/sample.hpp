// Lets a slow build run a part of the seeds of long random tests.
//
//     for (std::uint64_t seed = 1; seed <= rollcall::sample_of(400); ++seed) ...
//
// Use it only where each seed is checked by itself: a sum over all seeds changes with their number.
#pragma once

#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <stdexcept>
#include <string_view>

namespace rollcall {

/// Returns ROLLCALL_TEST_PERCENT percent of `seeds`, rounded up, or `seeds` if the variable is not
/// set. Throws if the variable is not a number from 1 to 100.
inline std::uint64_t sample_of(std::uint64_t seeds) {
  const char* value = std::getenv("ROLLCALL_TEST_PERCENT");
  if (value == nullptr) return seeds;
  const std::string_view text{value};
  std::uint64_t percent = 0;
  const auto* end = std::from_chars(text.data(), text.data() + text.size(), percent).ptr;
  if (end != text.data() + text.size() || percent < 1 || percent > 100)
    throw std::invalid_argument{"ROLLCALL_TEST_PERCENT must be a number from 1 to 100"};
  return (seeds * percent + 99) / 100;
}

} // namespace rollcall

// Pseudorandom numbers that are the same for a seed with every standard library.
#pragma once

#include "base/hash.hpp"

#include <cstdint>

namespace rollcall {

/// SplitMix64 (Steele, Lea, Flood 2014). Not for secrets.
class random_stream {
public:
  explicit random_stream(std::uint64_t seed) noexcept : state_(seed) {}

  std::uint64_t next() noexcept { return mix_bits(state_ += 0x9E3779B97F4A7C15ull); }

  /// Returns a number from 0 to n, inclusive.
  std::uint64_t up_to(std::uint64_t n) noexcept { return n + 1 == 0 ? next() : next() % (n + 1); }

private:
  std::uint64_t state_;
};

} // namespace rollcall

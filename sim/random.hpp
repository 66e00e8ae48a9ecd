// Random numbers that do not depend on the standard library, whose distributions differ: SplitMix64
// (Steele, Lea, Flood, "Fast splittable pseudorandom number generators", 2014).
#pragma once

#include "base/hash.hpp"

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <string_view>

namespace rollcall::sim {

class random {
public:
  explicit random(std::uint64_t seed) : state_(seed) {}
  /// Returns a separate stream for a purpose, so that without one kind of fault all others stay the
  /// same.
  random(std::uint64_t seed, std::string_view purpose) : state_(seed) {
    for (auto c : purpose) state_ = (state_ ^ static_cast<unsigned char>(c)) * 0x100000001B3ull;
    next();
  }

  std::uint64_t next() noexcept { return mix_bits(state_ += 0x9E3779B97F4A7C15ull); }
  /// Returns a number in [0, n); 0 for n = 0.
  std::uint64_t below(std::uint64_t n) noexcept { return n == 0 ? 0 : next() % n; }
  int index(std::size_t n) noexcept { return static_cast<int>(below(n)); }
  bool chance(double p) noexcept {
    return p > 0 && static_cast<double>(next() >> 11) * 0x1.0p-53 < p;
  }
  template <class T>
  T pick(std::initializer_list<T> from) noexcept {
    return *std::next(from.begin(), index(from.size()));
  }

private:
  std::uint64_t state_;
};

} // namespace rollcall::sim

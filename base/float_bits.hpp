// Classifies doubles by their bits.
//
// With -ffast-math, the compiler removes `std::isnan` and `std::isinf`. A program that is merely
// linked with that flag takes the smallest numbers for zero. Nodes would disagree on valid metas.
#pragma once

#include <bit>
#include <cstdint>

namespace rollcall {

struct float_bits {
  static constexpr std::uint64_t sign = std::uint64_t{1} << 63;
  static constexpr std::uint64_t infinity = std::uint64_t{0x7FF} << 52;

  static constexpr float_bits of(const double& x) noexcept {
    return {std::bit_cast<std::uint64_t>(x)};
  }

  constexpr bool is_nan() const noexcept { return (bits & ~sign) > infinity; }
  constexpr bool is_finite() const noexcept { return (bits & ~sign) < infinity; }
  constexpr bool is_negative_zero() const noexcept { return bits == sign; }

  std::uint64_t bits;
};

} // namespace rollcall

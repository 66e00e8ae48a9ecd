// The values of an enum, derived from its `to_string`. The compiler checks that the switch in that
// function is complete, so no other code has to know which value is the last one.
//
// Requires: the values count up from 0, and `to_string` returns "unknown" for all other numbers.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace rollcall {

template <class Enum>
std::uint64_t count_of_values() {
  static const auto count = [] {
    std::uint64_t n = 0;
    while (to_string(static_cast<Enum>(n)) != "unknown") ++n;
    return n;
  }();
  return count;
}

template <class Enum>
std::optional<Enum> value_named(std::string_view name) {
  for (std::uint64_t i = 0; i < count_of_values<Enum>(); ++i)
    if (to_string(static_cast<Enum>(i)) == name) return static_cast<Enum>(i);
  return std::nullopt;
}

} // namespace rollcall

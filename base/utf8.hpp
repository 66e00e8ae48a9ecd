// Checks UTF-8. Topics, keys and the strings of metas are byte strings, but JSON must be UTF-8.
#pragma once

#include <cstddef>
#include <string_view>

namespace rollcall {

struct utf8_sequence {
  /// If it is not valid: the number of bytes that one U+FFFD replaces. That is the longest start of
  /// a sequence, as the Unicode standard recommends.
  std::size_t size = 1;
  bool valid = true;
};

inline constexpr std::string_view replacement_character = "\xEF\xBF\xBD";

/// Returns the sequence at the start of the text. Requires that the text is not empty.
constexpr utf8_sequence first_utf8_sequence(std::string_view text) noexcept {
  const auto at = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const auto lead = at(0);
  if (lead < 0x80) return {1, true};
  if (lead < 0xC2 || lead >= 0xF5) return {1, false};
  const std::size_t size = lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
  // Overlong forms, surrogates and values above U+10FFFF are invalid at the second byte.
  unsigned char low = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
  unsigned char high = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
  for (std::size_t i = 1; i < size; ++i) {
    if (i == text.size() || at(i) < low || at(i) > high) return {i, false};
    low = 0x80;
    high = 0xBF;
  }
  return {size, true};
}

} // namespace rollcall

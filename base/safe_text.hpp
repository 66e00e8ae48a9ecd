// Prepares a user's text for a log, a terminal or an error message.
#pragma once

#include "base/utf8.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace rollcall {

/// Escapes all control characters as JSON would, including line breaks. Bytes that are not UTF-8
/// become U+FFFD.
inline std::string escape_controls(std::string_view text) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out;
  while (!text.empty()) {
    const auto next = first_utf8_sequence(text);
    const auto character = text.substr(0, next.size);
    const unsigned last = static_cast<unsigned char>(character.back());
    if (!next.valid)
      out += replacement_character;
    else if (last < 0x20 || last == 0x7F || (character.front() == '\xC2' && last < 0xA0))
      out.append("\\u00").append({digits[last >> 4U], digits[last & 15U]});
    else
      out += character;
    text.remove_prefix(next.size);
  }
  return out;
}

/// Returns as many whole characters from the start of the text as fit into `max_bytes`.
inline std::string truncate_utf8(std::string_view text, std::size_t max_bytes) {
  std::size_t size = 0;
  while (size < text.size()) {
    const auto next = size + first_utf8_sequence(text.substr(size)).size;
    if (next > max_bytes) break;
    size = next;
  }
  return std::string{text.substr(0, size)};
}

} // namespace rollcall

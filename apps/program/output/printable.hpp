// Makes text from other nodes or from files safe to print on a terminal.
#pragma once

#include "base/utf8.hpp"

#include <fmt/format.h>

#include <string>
#include <string_view>

namespace rollcall::tool {

/// Escapes all control characters as JSON would, including line breaks. Bytes that are not UTF-8
/// become U+FFFD.
inline std::string printable(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const auto next = first_utf8_sequence(text);
    const auto character = text.substr(0, next.size);
    const unsigned last = static_cast<unsigned char>(character.back());
    if (!next.valid)
      out += replacement_character;
    else if (last < 0x20 || last == 0x7F || (character.front() == '\xC2' && last < 0xA0))
      out += fmt::format("\\u{:04x}", last);
    else
      out += character;
    text.remove_prefix(next.size);
  }
  return out;
}

} // namespace rollcall::tool

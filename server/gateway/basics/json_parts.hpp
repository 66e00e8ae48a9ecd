// Finds parts of JSON text as they were written, with every digit.
//
// Pure. Complexity: linear.
#pragma once

#include "base/text.hpp"

#include <cstddef>
#include <string_view>

namespace rollcall::gateway {

/// Calls `take` with the text of each element of a list, or member of an object. Requires that
/// `text` is one of them, in valid JSON.
template <class F>
void each_part(std::string_view text, F take) {
  std::size_t depth = 0, start = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      for (++i; text[i] != '"'; ++i)
        if (text[i] == '\\') ++i;
    } else if (c == '[' || c == '{') {
      if (depth++ == 0) start = i + 1;
    } else if ((c == ',' && depth == 1) || ((c == ']' || c == '}') && --depth == 0)) {
      take(text.substr(start, i - start));
      start = i + 1;
    }
  }
}

/// Returns the value of a member; nothing if there is none, or its name is written with escapes.
/// `name`: with its quotes.
inline std::string_view member_text(std::string_view object, std::string_view name) {
  std::string_view result;
  each_part(object, [&](std::string_view part) {
    part = trim(part);
    if (!part.starts_with(name)) return;
    result = trim(trim(part.substr(name.size())).substr(1)); // after the colon
  });
  return result;
}

} // namespace rollcall::gateway

#include "base/json_syntax.hpp"

#include <algorithm>
#include <charconv>

namespace rollcall {

std::optional<unsigned> escaped_code_unit(std::string_view text, std::size_t at) {
  if (text.substr(at, 2) != "\\u" || text.size() < at + 6) return std::nullopt;
  unsigned unit = 0;
  const auto* end = text.data() + at + 6;
  const auto read = std::from_chars(text.data() + at + 2, end, unit, 16);
  return read.ec == std::errc{} && read.ptr == end ? std::optional{unit} : std::nullopt;
}

std::string json_position(std::string_view text, std::size_t at, std::size_t first_line) {
  const auto before = text.substr(0, at);
  const auto line =
      first_line + static_cast<std::size_t>(std::count(before.begin(), before.end(), '\n'));
  const auto start = before.rfind('\n') + 1; // npos + 1 is 0
  const auto column = 1
                      + std::count_if(before.begin() + static_cast<std::ptrdiff_t>(start),
                                      before.end(), [](char c) { return (c & 0xC0) != 0x80; });
  return "line " + std::to_string(line) + ", column " + std::to_string(column);
}

} // namespace rollcall

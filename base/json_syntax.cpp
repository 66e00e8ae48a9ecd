#include "base/json_syntax.hpp"

#include <algorithm>
#include <charconv>

namespace rollcall {

namespace {

constexpr const char* not_utf8 = "this byte is not UTF-8, or is a non-ASCII character outside a "
                                 "string: use UTF-8 and straight quotes";

/// Returns true if the text ends within a character of UTF-8, or has a cut one just before its end.
bool cut_at_end(std::string_view text) {
  for (std::size_t k = 1; k <= 3 && k <= text.size(); ++k) {
    const auto c = static_cast<unsigned char>(text[text.size() - k]);
    const std::size_t needed = c >= 0xF0 ? 4 : c >= 0xE0 ? 3 : c >= 0xC0 ? 2 : 1;
    if (needed > k) return true;
  }
  return false;
}

} // namespace

std::optional<unsigned> escaped_code_unit(std::string_view text, std::size_t at) {
  if (text.substr(at, 2) != "\\u" || text.size() < at + 6) return std::nullopt;
  unsigned unit = 0;
  const auto* end = text.data() + at + 6;
  const auto read = std::from_chars(text.data() + at + 2, end, unit, 16);
  return read.ec == std::errc{} && read.ptr == end ? std::optional{unit} : std::nullopt;
}

std::string_view without_byte_order_mark(std::string_view text) {
  constexpr std::string_view mark = "\xEF\xBB\xBF";
  return text.substr(text.starts_with(mark) ? mark.size() : 0);
}

std::string_view without_half_pairs(std::string_view text, std::string& space) {
  const auto leads = [](std::optional<unsigned> x) { return x && *x >= 0xD800 && *x < 0xDC00; };
  const auto trails = [](std::optional<unsigned> x) { return x && *x >= 0xDC00 && *x < 0xE000; };
  // Outside of strings, a backslash is an error anyway.
  for (auto at = text.find('\\'); at < text.size(); at = text.find('\\', at)) {
    const auto unit = escaped_code_unit(text, at);
    if (leads(unit) && trails(escaped_code_unit(text, at + 6))) {
      at += 12;
    } else if (leads(unit) || trails(unit)) {
      if (space.empty()) text = space = text;
      space.replace(at, 6, "\\ufffd");
      at += 6;
    } else {
      at += 2;
    }
  }
  return text;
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

std::string json_cause(std::string_view text, std::size_t at, json_fault fault) {
  if (text.find('\0') != text.npos) return "the JSON is UTF-16 or binary data: use UTF-8";
  if (fault == json_fault::too_deep) return "the JSON is nested too deeply";
  const auto rest = text.substr(std::min(at, text.size()));
  if (fault == json_fault::incomplete || rest.empty())
    return cut_at_end(text) ? not_utf8
                            : "the JSON ends too early: a closing quote or a bracket is missing";
  if (fault == json_fault::extra_data)
    return "there is extra text after the value: send one value per line";
  const auto before = text.substr(0, at).find_last_not_of(" \t\r\n");
  const char last = before == text.npos ? '\0' : text[before];
  const auto c = static_cast<unsigned char>(rest.front());
  if (c < 0x20) return "a control character in a string must be escaped, as in \\n";
  // The parser stops behind a sequence of bytes that was not completed.
  if (c >= 0x80 || (at > 0 && static_cast<unsigned char>(text[at - 1]) >= 0x80)) return not_utf8;
  if (c == '\'') return "names and strings must be in double quotes";
  if ((c == '}' || c == ']') && last == ',') return "a trailing comma is not allowed";
  if (c == '/' || c == '#') return "JSON has no comments";
  // The parser may stop within the word.
  auto start = at;
  while (start > 0 && ((text[start - 1] | 32) >= 'a' && (text[start - 1] | 32) <= 'z')) --start;
  const auto word = text.substr(start, text.find_first_of(" \t\r\n,:]}\"", start) - start);
  if (word == "True" || word == "False" || word == "None")
    return "write true, false and null in lower case";
  if (word.ends_with("NaN") || word.ends_with("Infinity") || word.ends_with("nan")
      || word.ends_with("inf"))
    return "JSON has no NaN and no infinity: use null or a string";
  if (last == '{' || last == ',') return "a name or string in double quotes is expected here";
  return "this character is not expected here";
}

} // namespace rollcall

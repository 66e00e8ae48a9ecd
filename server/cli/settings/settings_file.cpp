#include "cli/settings/settings_file.hpp"

#include "base/text.hpp"
#include "base/user_file.hpp"
#include "json/names.hpp"

#include <algorithm>

namespace rollcall::tool {

namespace {

constexpr std::string_view blanks = " \t\r\v\f";

bool is_blank(char c) { return blanks.contains(c); }

std::string_view trimmed(std::string_view x) {
  constexpr std::string_view hard = "\u00A0"; // a blank that web pages and word processors write
  while (true) {
    x = trim(x, blanks);
    if (x.starts_with(hard))
      x.remove_prefix(hard.size());
    else if (x.ends_with(hard))
      x.remove_suffix(hard.size());
    else
      return x;
  }
}

/// A line that has U+FFFD may have any bytes, because stored files with such lines must open.
bool is_text_line(std::string_view x) {
  return !x.contains('\0') && (is_valid_utf8(x) || x.contains("\uFFFD"));
}

/// Returns true if a comment begins here. Requires: `at` is 0 or after the last value.
bool is_comment(std::string_view text, std::size_t at) {
  return (text[at] == '#' || text[at] == ';') && (at == 0 || is_blank(text[at - 1]));
}

std::string problem_of(std::string_view line) {
  if (line.front() == '[') return "sections are not supported: remove this line";
  if (!is_text_line(line)) return "the file must be UTF-8 text";
  return "write NAME = VALUE, or start a comment with #";
}

/// Returns true for a list as in CAF's config: ["10.0.0.1:4001"]. The bracket of "[::1]:4001"
/// belongs to the address.
bool opens_list(std::string_view x) {
  if (!x.starts_with('[')) return false;
  const auto inside = trimmed(x.substr(1));
  const auto end = x.find(']');
  return inside.starts_with('"') || inside.starts_with('\'') || inside.starts_with('[')
         || !x.substr(std::min(end, x.size())).starts_with("]:");
}

/// Word processors turn quotes into these.
bool has_printed_quote(std::string_view x) {
  for (const std::string_view quote : {"\u201C", "\u201D", "\u201E", "\u2018", "\u2019"})
    if (x.starts_with(quote)) return true;
  return false;
}

} // namespace

settings_text read_settings(std::string_view text) {
  settings_text result;
  text = without_mark(text);
  const char line_end = !text.contains('\n') ? '\r' : '\n';
  while (!text.empty()) {
    const auto end = text.find(line_end);
    const auto line = trimmed(text.substr(0, end));
    text.remove_prefix(end == text.npos ? text.size() : end + 1);
    ++result.line;
    if (line.empty() || is_comment(line, 0)) continue;
    const auto equals = line.find('=');
    const auto name = trimmed(line.substr(0, equals));
    if (equals == line.npos || name.empty() || name.front() == '[' || !is_text_line(line)) {
      result.why = problem_of(line);
      return result;
    }
    result.all.push_back(
        {result.line, std::string{name}, std::string{trimmed(line.substr(equals + 1))}});
  }
  return result;
}

std::expected<setting_values, std::string> values_of(std::string_view text, bool list,
                                                     bool inner_quotes) {
  setting_values result;
  const auto ends_list = [&](std::size_t i) {
    return text[i] == ']' && (i + 1 == text.size() || is_blank(text[i + 1]));
  };
  bool bracket = list && opens_list(text);
  std::size_t at = bracket ? 1 : 0;
  bool more = true; // a value can follow
  while (true) {
    while (at < text.size() && is_blank(text[at])) ++at;
    if (at == text.size() || is_comment(text, at)) break;
    if (bracket && ends_list(at)) {
      bracket = more = false;
      ++at;
      continue;
    }
    if (!more) return std::unexpected{"remove what follows the closing quote or bracket"};
    if (list && text[at] == ',') {
      ++at;
      continue;
    }
    const char quote = text[at];
    if (quote == '"' || quote == '\'') {
      const auto end = text.find(quote, at + 1);
      if (end == text.npos) return std::unexpected{"the closing quote is missing"};
      result.all.emplace_back(text.substr(at + 1, end - at - 1));
      at = end + 1;
      more = list;
      continue;
    }
    if (has_printed_quote(text.substr(at)))
      return std::unexpected{"typographic quotes are not supported: use plain quotes, or none"};
    const auto start = at;
    for (; at < text.size() && !is_comment(text, at); ++at) {
      if (inner_quotes && text[at] == '"') {
        at = text.find('"', at + 1);
        if (at == text.npos) return std::unexpected{"the closing quote is missing"};
      }
      if (list && (is_blank(text[at]) || text[at] == ',' || (bracket && ends_list(at)))) break;
      if (text.substr(at).starts_with("//") && at > start && is_blank(text[at - 1]))
        return std::unexpected{"start a comment with #, or put the value in quotes"};
    }
    result.all.emplace_back(trimmed(text.substr(start, at - start)));
    more = list;
  }
  if (bracket) return std::unexpected{"a list must be written in one line"};
  result.comment = trimmed(text.substr(at));
  if (!result.comment.empty()) result.before_comment = trimmed(text.substr(0, at));
  if (result.all.empty() && !list) result.all.emplace_back();
  return result;
}

} // namespace rollcall::tool

#include "base/text.hpp"

#include "base/float_bits.hpp"
#include "base/utf8.hpp"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace rollcall {

// -- JSON --------------------------------------------------------------------------------

namespace {

void append_escape(std::string& out, unsigned char c) {
  switch (c) {
  case '"':
    out += "\\\"";
    return;
  case '\\':
    out += "\\\\";
    return;
  case '\n':
    out += "\\n";
    return;
  case '\r':
    out += "\\r";
    return;
  case '\t':
    out += "\\t";
    return;
  case '\b':
    out += "\\b";
    return;
  case '\f':
    out += "\\f";
    return;
  default:
    constexpr char digits[] = "0123456789abcdef";
    out += "\\u00";
    out += digits[c >> 4];
    out += digits[c & 15];
  }
}

/// JSON allows these characters in a string, but line readers of Python and Node.js split at them.
std::string_view escaped_line_break(std::string_view character) noexcept {
  if (character == "\xC2\x85") return "\\u0085";
  if (character == "\xE2\x80\xA8") return "\\u2028";
  if (character == "\xE2\x80\xA9") return "\\u2029";
  return {};
}

} // namespace

void append_json_string(std::string& out, std::string_view text) {
  out += '"';
  const auto* p = text.data();
  const auto* const end = p + text.size();
  const auto* plain = p; // start of the bytes that are copied unchanged
  while (p != end) {
    const auto c = static_cast<unsigned char>(*p);
    if (c >= 0x20 && c < 0x80 && c != '"' && c != '\\') {
      ++p;
      continue;
    }
    const auto next = first_utf8_sequence({p, static_cast<std::size_t>(end - p)});
    const auto line_break = escaped_line_break({p, next.size});
    if (c >= 0x80 && next.valid && line_break.empty()) {
      p += next.size;
      continue;
    }
    out.append(plain, p);
    if (c < 0x80)
      append_escape(out, c);
    else
      out += next.valid ? line_break : std::string_view{replacement_character};
    plain = p += next.size;
  }
  out.append(plain, p);
  out += '"';
}

void append_json_double(std::string& out, double x) {
  if (!float_bits::of(x).is_finite()) { // JSON cannot represent it
    out += "null";
    return;
  }
  char buf[40];
  const auto* end = std::to_chars(buf, buf + sizeof buf, x).ptr;
  const std::string_view text{buf, static_cast<std::size_t>(end - buf)};
  out += text;
  if (text.find_first_of(".e") == std::string_view::npos) out += ".0"; // 1 != 1.0
}

// -- durations ---------------------------------------------------------------------------

std::string format_duration(std::chrono::milliseconds x) {
  for (const auto& u : duration_units)
    if (x.count() != 0 && x.count() % u.ms == 0)
      return std::to_string(x.count() / u.ms).append(u.name);
  return std::to_string(x.count()) + "ms";
}

// -- names -------------------------------------------------------------------------------

namespace {

constexpr std::size_t longest = 64; // no name of ours has more bytes

std::string letters_of(std::string_view x) {
  std::string result;
  for (char c : x)
    if (c != '-' && c != '_') result += c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  return result;
}

/// Returns the number of letters to insert, remove, replace, or swap with the next one.
std::size_t distance(const std::string& a, const std::string& b) {
  std::vector<std::size_t> before, last(b.size() + 1), row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) last[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + (a[i - 1] != b[j - 1])});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        row[j] = std::min(row[j], before[j - 2] + 1);
    }
    before = last;
    last = row;
  }
  return last[b.size()];
}

} // namespace

std::string_view nearest_name(std::string_view given, std::span<const std::string_view> names) {
  const auto wanted = letters_of(given.substr(0, longest));
  std::string_view best;
  std::size_t least = std::max<std::size_t>(1, wanted.size() / 3) + 1;
  for (const auto name : names)
    if (const auto d = distance(wanted, letters_of(name)); d < least) {
      best = name;
      least = d;
    }
  if (!best.empty()) return best;
  constexpr std::size_t shortest_part = 3; // two letters are in many names
  for (const auto name : names) {
    const auto x = letters_of(name);
    const auto& part = x.size() < wanted.size() ? x : wanted;
    const auto& whole = x.size() < wanted.size() ? wanted : x;
    if (part.size() >= shortest_part && whole.find(part) != whole.npos && name.size() > best.size())
      best = name;
  }
  return best;
}

} // namespace rollcall

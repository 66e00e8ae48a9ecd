#include "json/names.hpp"

#include "base/text.hpp"
#include "base/utf8.hpp"

#include <optional>

namespace rollcall {

namespace {

constexpr std::string_view name_digits = "0123456789abcdef";
constexpr std::size_t escape_size = replacement_character.size() + 2;

/// Returns the byte whose escape begins the text. ASCII has no escapes.
std::optional<char> escaped_byte(std::string_view text) noexcept {
  if (text.size() < escape_size || !text.starts_with(replacement_character)) return std::nullopt;
  const auto high = name_digits.find(text[escape_size - 2], 8);
  const auto low = name_digits.find(text[escape_size - 1]);
  if (high == std::string_view::npos || low == std::string_view::npos) return std::nullopt;
  return static_cast<char>(high * 16 + low);
}

std::string spell_bytes(std::string_view name, bool is_exact) {
  std::string out;
  while (!name.empty()) {
    const auto next = first_utf8_sequence(name);
    if (next.valid && !(is_exact && escaped_byte(name))) {
      out += name.substr(0, next.size);
    } else {
      for (const char c : name.substr(0, next.size)) {
        const auto byte = static_cast<unsigned char>(c);
        out.append(replacement_character)
            .append({name_digits[byte / 16U], name_digits[byte % 16U]});
      }
    }
    name.remove_prefix(next.size);
  }
  return out;
}

} // namespace

bool is_valid_utf8(std::string_view text) noexcept {
  while (!text.empty()) {
    const auto next = first_utf8_sequence(text);
    if (!next.valid) return false;
    text.remove_prefix(next.size);
  }
  return true;
}

std::string spell_name(std::string_view name) {
  return is_valid_utf8(name) ? std::string{name} : spell_bytes(name, false);
}

void append_json_name(std::string& out, std::string_view name) {
  if (is_valid_utf8(name))
    append_json_string(out, name);
  else
    append_json_string(out, spell_bytes(name, false));
}

std::vector<std::string> names_spelled_as(std::string_view text) {
  std::vector<std::string> names{std::string{text}};
  if (auto bytes = read_spelling(text); bytes != text && spell_name(bytes) == text)
    names.push_back(std::move(bytes));
  return names;
}

std::string spell_exactly(std::string_view name) { return spell_bytes(name, true); }

std::string read_spelling(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    const auto byte = escaped_byte(text);
    name += byte.value_or(text.front());
    text.remove_prefix(byte ? escape_size : 1);
  }
  return name;
}

} // namespace rollcall

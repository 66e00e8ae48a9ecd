// Texts that people and programs read and write: JSON strings, structs in logs, durations, and
// misspelt names.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall {

class meta_view;

/// Returns `text` without any of `characters` at its start and its end.
constexpr std::string_view trim(std::string_view text,
                                std::string_view characters = " \t\r\n") noexcept {
  text = text.substr(0, text.find_last_not_of(characters) + 1);
  return text.empty() ? text : text.substr(text.find_first_not_of(characters));
}

// -- strings and numbers as JSON ---------------------------------------------------------

/// Appends `text` as a JSON string. Bytes that are not UTF-8 (keys, topics and strings of metas
/// are byte strings) become U+FFFD, one for the longest start of a sequence, as the Unicode
/// standard recommends.
void append_json_string(std::string& out, std::string_view text);

/// Appends a double in the shortest form that parses to the same double and is not an integer;
/// null if it is not finite.
void append_json_double(std::string& out, double x);

/// Appends a value of a meta, as `meta_view::to_json` returns it.
void append_json(std::string& out, const meta_view& x);

// -- structs: name(first, second, ...) ---------------------------------------------------

/// Bytes of users or of other nodes: written as a JSON string, so that they stay text.
struct quoted {
  std::string_view text;
};

/// Builds the text: call_text{"pid"}.add(...).add(quoted{...}).done().
class call_text {
public:
  explicit call_text(std::string_view name) : out_(name) { out_ += '('; }

  /// Writes `x` as it is, unless it has control characters, as names of nodes may.
  call_text& add(std::string_view x) {
    for (const char c : x)
      if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) return add(quoted{x});
    next();
    out_ += x;
    return *this;
  }
  call_text& add(quoted x) {
    next();
    append_json_string(out_, x.text);
    return *this;
  }
  /// Adds [x, y, ...].
  template <class List>
  call_text& add_all(const List& all) {
    next();
    out_ += '[';
    for (const auto& x : all) {
      next();
      out_ += to_string(x);
    }
    out_ += ']';
    return *this;
  }
  std::string done() { return std::move(out_ += ')'); }

private:
  void next() {
    if (out_.back() != '(' && out_.back() != '[') out_ += ", ";
  }

  std::string out_;
};

// -- durations: "1500ms", "10s", "20min", "1h" -------------------------------------------

struct duration_unit {
  std::string_view name;
  std::int64_t ms;
};
inline constexpr duration_unit duration_units[] = {
    {"h", 3'600'000}, {"min", 60'000}, {"s", 1000}, {"ms", 1}};

/// Returns the shortest exact form: 1500 -> "1500ms", 20000 -> "20s".
std::string format_duration(std::chrono::milliseconds);

// -- names -------------------------------------------------------------------------------

/// Finds the name that a user meant by a misspelt one: the one that is most like `given`, or empty
/// if none is alike. Case, dashes, and underscores do not count, and a name may be a part of the
/// other: "node_name", "name".
/// Throws nothing but std::bad_alloc. Complexity: the product of the lengths, for each name.
std::string_view nearest_name(std::string_view given, std::span<const std::string_view> names);

} // namespace rollcall

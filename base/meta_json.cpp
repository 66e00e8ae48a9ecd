// meta::from_json: a strict parser for RFC 8259. The library does not depend on Boost.JSON, and
// CAF 0.17 has no JSON parser.
#include "base/json_syntax.hpp"
#include "base/meta_access.hpp"
#include "base/utf8.hpp"
#include "rollcall/meta.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <string>
#include <utility>

namespace rollcall {

namespace {

void append_code_point(std::string& out, unsigned code) {
  const unsigned trailing = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  constexpr unsigned leads[] = {0x00, 0xC0, 0xE0, 0xF0};
  out += static_cast<char>(leads[trailing] | (code >> (6 * trailing)));
  for (auto i = trailing; i-- > 0;) out += static_cast<char>(0x80 | ((code >> (6 * i)) & 0x3F));
}

/// Returns the nearest double. `std::from_chars` lacks doubles on macOS, and `strtod` expects the
/// decimal point of the locale, so the point is moved into the exponent.
double nearest_double(std::string_view whole, std::string_view fraction, long long exponent) {
  auto text = std::string{whole}.append(fraction);
  text += 'e' + std::to_string(exponent - static_cast<long long>(fraction.size()));
  return std::strtod(text.c_str(), nullptr);
}

/// Each function reads one part of the grammar, and returns false after an error.
class meta_json_parser {
public:
  explicit meta_json_parser(std::string_view text) : text_(text) {}

  meta parse() {
    meta_value root;
    if (read_value(root, 0)) {
      skip_space();
      if (at_ == text_.size()) return meta{root};
      fail();
    }
    return detail::meta_access::invalid(code_, json_position(text_, at_) + ": " + problem_);
  }

private:
  bool fail(errc code, std::string problem) {
    code_ = code;
    problem_ = std::move(problem);
    return false;
  }
  bool fail() { return fail(errc::bad_meta, not_json); }
  /// Counts bytes that the encoding needs at least. This bounds the memory of the tree.
  bool count(std::size_t bytes) {
    size_ += bytes;
    return size_ <= limits{}.max_meta_bytes
           || fail(errc::too_large, "this value " + meta_too_large());
  }

  bool accept(char token) {
    if (at_ == text_.size() || text_[at_] != token) return false;
    ++at_;
    return true;
  }
  bool accept(std::string_view token) {
    if (!text_.substr(at_).starts_with(token)) return false;
    at_ += token.size();
    return true;
  }
  template <class Predicate>
  std::string_view accept_while(Predicate matches) {
    const auto start = at_;
    while (at_ < text_.size() && matches(text_[at_])) ++at_;
    return text_.substr(start, at_ - start);
  }
  std::string_view accept_digits() {
    return accept_while([](char x) { return x >= '0' && x <= '9'; });
  }
  void skip_space() {
    accept_while([](char x) { return x == ' ' || x == '\t' || x == '\r' || x == '\n'; });
  }

  /// `depth`: the number of enclosing containers.
  bool read_value(meta_value& to, std::size_t depth) {
    skip_space();
    if (!count(1)) return false;
    auto& data = to.data();
    if (accept('"')) return read_string(data.emplace<std::string>());
    if (accept('{')) {
      auto& fields = data.emplace<meta_value::map>();
      if (depth == 0) fields.reserve(8);
      return read_list('}', depth, [&] { return read_field(fields.emplace_back(), depth + 1); });
    }
    if (accept('[')) {
      auto& all = data.emplace<meta_value::array>();
      return read_list(']', depth, [&] { return read_value(all.emplace_back(), depth + 1); });
    }
    if (accept("true"))
      to = true;
    else if (accept("false"))
      to = false;
    else if (!accept("null"))
      return read_number(to);
    return true;
  }

  template <class ReadItem>
  bool read_list(char closing, std::size_t depth, ReadItem read_item) {
    if (depth == limits{}.max_meta_depth)
      return fail(errc::bad_meta, "this value " + meta_too_deep());
    skip_space();
    if (accept(closing)) return true;
    do {
      if (!read_item()) return false;
      skip_space();
    } while (accept(','));
    return accept(closing) || fail();
  }

  bool read_field(meta_value::member& to, std::size_t depth) {
    skip_space();
    if (!accept('"')) return fail();
    if (!read_string(to.first)) return false;
    skip_space();
    return accept(':') ? read_value(to.second, depth) : fail();
  }

  /// Requires that the opening quote has been read.
  bool read_string(std::string& to) {
    while (!accept('"')) {
      if (at_ == text_.size()) return fail();
      const auto before = to.size();
      if (text_[at_] == '\\') {
        if (!read_escape(to)) return false;
      } else {
        const auto next = first_utf8_sequence(text_.substr(at_));
        if (!next.valid || static_cast<unsigned char>(text_[at_]) < 0x20) return fail();
        to.append(text_, at_, next.size);
        at_ += next.size;
      }
      if (!count(to.size() - before)) return false;
    }
    return true;
  }

  bool read_escape(std::string& to) {
    if (const auto unit = escaped_code_unit(text_, at_)) {
      at_ += 6;
      const auto low = escaped_code_unit(text_, at_).value_or(0);
      if (*unit < 0xD800 || *unit >= 0xE000) {
        append_code_point(to, *unit);
      } else if (*unit < 0xDC00 && low >= 0xDC00 && low < 0xE000) {
        at_ += 6;
        append_code_point(to, 0x10000 + ((*unit - 0xD800) << 10) + (low - 0xDC00));
      } else {
        to += replacement_character; // a string that was cut in the middle of an emoji
      }
      return true;
    }
    if (at_ + 1 == text_.size()) return fail();
    constexpr std::string_view written = "\"\\/bfnrt", meant = "\"\\/\b\f\n\r\t";
    const auto which = written.find(text_[at_ + 1]);
    if (which == written.npos)
      return fail(errc::bad_meta, R"(this is not a JSON escape: write a backslash as \\)");
    to += meant[which];
    at_ += 2;
    return true;
  }

  bool read_number(meta_value& to) {
    const auto start = at_;
    accept('-');
    if (!accept('0') && accept_digits().empty()) return fail();
    const auto whole = text_.substr(start, at_ - start);
    std::string_view fraction;
    if (accept('.')) {
      fraction = accept_digits();
      if (fraction.empty()) return fail();
    }
    long long exponent = 0;
    if (accept('e') || accept('E')) {
      if (!read_exponent(exponent)) return false;
    } else if (fraction.empty()) {
      auto& integer = to.data().emplace<std::int64_t>();
      if (std::from_chars(whole.data(), whole.data() + whole.size(), integer).ec == std::errc{})
        return true;
      at_ = start;
      return fail(errc::bad_meta, meta_integer_too_large);
    }
    to = nearest_double(whole, fraction, exponent);
    return true;
  }

  bool read_exponent(long long& to) {
    const bool negative = !accept('+') && accept('-');
    const auto digits = accept_digits();
    if (digits.empty()) return fail();
    constexpr long long saturated = 1'000'000'000'000; // more than any text has digits
    for (const char digit : digits) to = std::min(to * 10 + (digit - '0'), saturated);
    if (negative) to = -to;
    return true;
  }

  std::string_view text_;
  std::size_t at_ = 0;
  std::size_t size_ = 0;
  errc code_ = errc::none;
  std::string problem_;
};

} // namespace

meta meta::from_json(std::string_view json) { return meta_json_parser{json}.parse(); }

} // namespace rollcall

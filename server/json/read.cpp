#include "json/read.hpp"

#include "base/float_bits.hpp"

#include <boost/json/basic_parser_impl.hpp>
#include <boost/json/value_stack.hpp>

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

namespace rollcall {

namespace json = boost::json;

namespace {

/// A handler of Boost's parser that keeps nothing.
struct syntax_check {
  static constexpr auto no_limit = static_cast<std::size_t>(-1);
  static constexpr std::size_t max_object_size = no_limit, max_array_size = no_limit,
                               max_key_size = no_limit, max_string_size = no_limit;
  using code = boost::system::error_code;
  using text = json::string_view;

  bool on_document_begin(code&) { return true; }
  bool on_document_end(code&) { return true; }
  bool on_array_begin(code&) { return true; }
  bool on_array_end(std::size_t, code&) { return true; }
  bool on_object_begin(code&) { return true; }
  bool on_object_end(std::size_t, code&) { return true; }
  bool on_string_part(text, std::size_t, code&) { return true; }
  bool on_string(text, std::size_t, code&) { return true; }
  bool on_key_part(text, std::size_t, code&) { return true; }
  bool on_key(text, std::size_t, code&) { return true; }
  bool on_number_part(text, code&) { return true; }
  bool on_int64(std::int64_t, text, code&) { return true; }
  bool on_uint64(std::uint64_t, text, code&) { return true; }
  bool on_double(double, text, code&) { return true; }
  bool on_bool(bool, code&) { return true; }
  bool on_null(code&) { return true; }
  bool on_comment_part(text, code&) { return true; }
  bool on_comment(text, code&) { return true; }
};

/// Builds the value: the handler of Boost's parser, with numbers of its own.
struct builder : syntax_check {
  json::value_stack values{};
  std::string number{}; ///< its first parts, if the parser divides it

  bool on_document_begin(code&) {
    values.reset();
    return true;
  }
  bool on_array_end(std::size_t n, code&) {
    values.push_array(n);
    return true;
  }
  bool on_object_end(std::size_t n, code&) {
    values.push_object(n);
    return true;
  }
  bool on_string_part(text x, std::size_t, code&) {
    values.push_chars(x);
    return true;
  }
  bool on_string(text x, std::size_t, code&) {
    values.push_string(x);
    return true;
  }
  bool on_key_part(text x, std::size_t, code&) {
    values.push_chars(x);
    return true;
  }
  bool on_key(text x, std::size_t, code&) {
    values.push_key(x);
    return true;
  }
  bool on_number_part(text x, code&) {
    number.append(x.data(), x.size());
    return true;
  }
  bool on_int64(std::int64_t x, text, code&) {
    number.clear();
    values.push_int64(x);
    return true;
  }
  bool on_uint64(std::uint64_t x, text, code&) {
    number.clear();
    values.push_uint64(x);
    return true;
  }
  bool on_double(double nearly, text x, code&) {
    std::string_view all{x.data(), x.size()};
    if (!number.empty()) all = number.append(all);
    double exact = nearly; // from_chars keeps it if no double is near: infinite, or 0
    if (all.find_first_of(".eE") == all.npos)
      exact = std::numeric_limits<double>::quiet_NaN();
    else
      std::from_chars(all.data(), all.data() + all.size(), exact);
    number.clear();
    values.push_double(exact);
    return true;
  }
  bool on_bool(bool x, code&) {
    values.push_bool(x);
    return true;
  }
  bool on_null(code&) {
    values.push_null();
    return true;
  }
};

} // namespace

std::expected<json::value, std::string> read_json(std::string_view text, std::size_t max_depth,
                                                  std::size_t first_line) {
  std::string space;
  text = without_half_pairs(text, space);
  json::parse_options options;
  options.max_depth = max_depth;
  json::basic_parser<builder> parser(options);
  boost::system::error_code error;
  const auto read = parser.write_some(false, text.data(), text.size(), error);
  if (!error && read < text.size()) error = json::error::extra_data;
  if (!error) return parser.handler().values.release();
  return std::unexpected{
      json_position(text, read, first_line) + ": "
      + (error == json::error::too_deep ? "the JSON is nested too deeply" : not_json)};
}

bool is_json(std::string_view text, std::size_t max_depth) {
  json::parse_options options;
  options.max_depth = max_depth;
  json::basic_parser<syntax_check> parser(options);
  boost::system::error_code error;
  return parser.write_some(false, text.data(), text.size(), error) == text.size() && !error;
}

bool is_finite(const json::value& x) {
  if (x.is_double()) return float_bits::of(x.get_double()).is_finite();
  if (x.is_array()) return std::all_of(x.get_array().begin(), x.get_array().end(), is_finite);
  if (x.is_object())
    return std::all_of(x.get_object().begin(), x.get_object().end(),
                       [](const auto& item) { return is_finite(item.value()); });
  return true;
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

} // namespace rollcall

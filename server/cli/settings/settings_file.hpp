// The text of a settings file, as people write it: one NAME = VALUE per line.
//
//     # a comment
//     name = a
//     cluster-name = "my cluster"   # quotes are no part of a value
//     seed = 10.0.0.1:4001, 10.0.0.2:4001
//
// A comment begins with # or ; at the start of a line or after a blank.
//
// Pure.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::tool {

struct setting {
  std::size_t line = 0;
  std::string name;
  std::string text; ///< what follows the "=", without blanks around it: for `values_of`
};

struct settings_text {
  std::vector<setting> all;
  std::string why;      ///< what is wrong, and what to do; empty without error
  std::size_t line = 0; ///< of the error
};
settings_text read_settings(std::string_view);

struct setting_values {
  std::vector<std::string> all;        ///< exactly one, unless it is a list
  std::string before_comment, comment; ///< both empty if there is no comment
};
/// Removes quotes and a comment. `list`: values are separated by commas or blanks.
/// `inner_quotes`: no comment begins between double quotes within a value.
std::expected<setting_values, std::string> values_of(std::string_view text, bool list,
                                                     bool inner_quotes = false);

} // namespace rollcall::tool

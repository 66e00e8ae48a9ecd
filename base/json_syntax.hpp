// What the two JSON parsers share, so that they accept the same text and report errors alike:
// `meta::from_json`, which needs no Boost, and `read_json` (server/json/read.hpp).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall {

/// Returns the code unit of the escape \uXXXX at this offset. Requires `at <= text.size()`.
std::optional<unsigned> escaped_code_unit(std::string_view text, std::size_t at);

/// Returns "line 3, column 7". Columns are characters, as editors count them.
std::string json_position(std::string_view text, std::size_t at, std::size_t first_line = 1);

/// The error after that position.
inline constexpr const char* not_json = "the text must be one valid JSON value in UTF-8";

} // namespace rollcall

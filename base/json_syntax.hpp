// What the two JSON parsers share, so that they accept the same text and report errors alike:
// `meta::from_json`, which needs no Boost, and `read_json` (apps/json/read.hpp).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall {

/// Returns the code unit of the escape \uXXXX at this offset. Requires `at <= text.size()`.
std::optional<unsigned> escaped_code_unit(std::string_view text, std::size_t at);

std::string_view without_byte_order_mark(std::string_view text);

/// Replaces each half of a surrogate pair without the other by U+FFFD, an escape of the same
/// length. Returns `text` itself if there is none; otherwise `space` holds the result.
std::string_view without_half_pairs(std::string_view text, std::string& space);

/// Returns "line 3, column 7". Columns are characters, as editors count them.
std::string json_position(std::string_view text, std::size_t at, std::size_t first_line = 1);

enum class json_fault : std::uint8_t { syntax, incomplete, extra_data, too_deep };

/// Guesses the cause of an error from the text at the offset where the parser stopped.
std::string json_cause(std::string_view text, std::size_t at, json_fault);

} // namespace rollcall

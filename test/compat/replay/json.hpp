// Converts the JSON of the recordings to our types. All functions return nothing for malformed
// text, and throw nothing.
#pragma once

#include "test/compat/replay/value.hpp"

#include <boost/json/fwd.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace rollcall::replay {

namespace json = boost::json;

/// Removes the next line that is not blank from `text`, and returns it; nothing at the end.
/// `number` counts all lines.
std::optional<std::string_view> next_line(std::string_view& text, std::size_t& number);

/// Parses a line that is a JSON object.
std::optional<json::object> parse_object(std::string_view line);

/// Returns a member that is a string; nullptr if it is absent or has another type.
const json::string* string_at(const json::object&, std::string_view name);
const json::array* array_at(const json::object&, std::string_view name);
const json::object* object_at(const json::object&, std::string_view name);
std::optional<std::uint64_t> number_at(const json::object&, std::string_view name);
bool true_at(const json::object&, std::string_view name);

std::optional<std::string> to_meta(const json::value&); ///< canonical bytes
std::optional<value> to_value(const json::value&);
std::optional<value_set> to_values(const json::array&);
std::optional<vector_clock> to_clock(const json::value&);

} // namespace rollcall::replay

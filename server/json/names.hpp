// Keys and topics in JSON. They may hold any bytes, but JSON must be UTF-8, and two names must stay
// different. So a byte that is not UTF-8 is spelled as U+FFFD and two lowercase hexadecimal digits.
//
// Valid text is not changed. A valid name therefore collides with the bytes that it spells.
//
// Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace rollcall {

bool is_valid_utf8(std::string_view) noexcept;

/// Returns valid UTF-8.
std::string spell_name(std::string_view name);
/// Appends the spelling as a JSON string.
void append_json_name(std::string& out, std::string_view name);
/// Returns the names that have this spelling: the text itself, and the bytes if it spells some.
std::vector<std::string> names_spelled_as(std::string_view text);

/// Like `spell_name`, but without collisions: a U+FFFD that would look like an escape is escaped
/// itself. With an ambiguous cursor, paging might not end.
std::string spell_exactly(std::string_view name);
/// Undoes `spell_exactly`.
std::string read_spelling(std::string_view text);

} // namespace rollcall

// Recognizes settings that can be parsed, but evidently do not say what their author meant. Each of
// them would open a topic or turn a guard off without a word.
//
// All functions return what is wrong and what to write; empty if nothing.
//
// Pure.
#pragma once

#include <string>
#include <string_view>

namespace rollcall::gateway {

/// For the name of an event or of a claim.
std::string_view name_mistake(std::string_view name);
/// For an issuer or an audience, which may be almost any text.
std::string_view value_mistake(std::string_view value);

/// For a line of settings with a rule. `comment` begins with its # or semicolon.
std::string_view cut_rule_mistake(std::string_view before, std::string_view comment);
/// The same for a line with a list of names.
std::string_view cut_list_mistake(std::string_view before, std::string_view comment);

/// For comments that may be a part of the value, but also read as prose, such as "# if verified".
/// Stored settings have such comments, so they get only a warning.
std::string_view cut_rule_doubt(std::string_view before, std::string_view comment);
std::string_view cut_list_doubt(std::string_view before, std::string_view comment);

} // namespace rollcall::gateway

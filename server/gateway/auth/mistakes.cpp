#include "gateway/auth/mistakes.hpp"

#include "gateway/auth/rules.hpp"

#include <algorithm>
#include <cctype>

namespace rollcall::gateway {

namespace {

constexpr std::string_view kept_quotes =
    "the quotes would be part of the value: remove them (only a shell or a settings file does so)";

constexpr std::string_view unquoted_mark =
    R"(put a topic or value with # or ; in double quotes, as in read on "#admins")";

bool has_part(std::string_view text, std::string_view part) { return text.contains(part); }

/// Returns true if no space follows the mark, as in "#admins".
bool looks_like_name(std::string_view comment) {
  return comment.size() > 1 && comment.find_first_of(" \t#;", 1) != 1;
}

std::string_view comment_text(std::string_view comment) {
  return comment.substr(std::min(comment.find_first_not_of("#; \t"), comment.size()));
}

bool is_valid_rule(std::string_view text) { return parse_rule(text).has_value(); }

/// `condition` begins with a space.
bool has_condition(std::string_view rule, const std::string& condition) {
  const auto at = rule.find(" if ");
  return at != rule.npos && has_part(std::string{rule.substr(at)} + " ", condition + " ");
}

/// Returns the position of the space after a list such as " a, b".
std::size_t end_of_list(std::string_view text) {
  auto end = text.find(' ', 1);
  while (end != text.npos && text[end - 1] == ',') end = text.find(' ', end + 1);
  return end;
}

enum class evidence { none, doubtful, plain };

/// Returns whether the comment ends with a condition that the rule lacks. Prose such as "only if
/// needed" is no condition.
evidence hidden_condition(std::string_view before, std::string_view comment) {
  auto text = " " + std::string{comment_text(comment)};
  std::ranges::replace(text, '\t', ' ');
  text.resize(std::min({text.size(), text.find(" # "), text.find(" ; ")})); // the real comment
  for (auto sign = text.find(" ="); sign != text.npos; sign = text.find(" =")) text.erase(sign, 1);
  for (auto sign = text.find("= "); sign != text.npos; sign = text.find("= "))
    text.erase(sign + 1, 1);
  if (text.starts_with('=') && !text.starts_with("==") && has_part(before, " if "))
    return evidence::plain;
  const auto at =
      std::min({text.find(" if "), text.find(" and "), text.find(" IF "), text.find(" AND "),
                has_part(text, "=") ? text.find(" If ") : text.npos});
  if (at == text.npos) return evidence::none;
  const auto condition = text.substr(text.find(' ', at + 1));
  const bool continues_rule = (at == 0 || looks_like_name(comment) || before.ends_with(','))
                              && (text[at + 1] == 'i' || has_part(before, " if "));
  if (has_condition(before, condition)) return evidence::none;
  if (!is_valid_rule("read on x if" + condition)) { // Prose may follow the condition.
    const auto first = condition.substr(0, condition.find(' ', 1));
    return has_part(first, "=") && !has_condition(before, first) ? evidence::doubtful
                                                                 : evidence::none;
  }
  // Prose does not begin with "if role=admin" or "if is_admin", and does not follow a comma or a
  // topic like #ops.
  const bool has_value = has_part(condition, "=");
  const bool is_code = has_value || (continues_rule && has_part(condition, "_"));
  const bool follows_topic =
      looks_like_name(comment) && end_of_list(text) == at && text[at - 1] != ':';
  if ((is_code && (at == 0 || follows_topic)) || (continues_rule && before.ends_with(',')))
    return evidence::plain;
  return continues_rule || has_value ? evidence::doubtful : evidence::none;
}

} // namespace

std::string_view value_mistake(std::string_view value) {
  for (const std::string_view quote : {"\"", "'", "`", "\u201C", "\u201D", "\u2018", "\u2019"})
    if (value.starts_with(quote) || value.ends_with(quote)) return kept_quotes;
  if (std::ranges::any_of(value, [](unsigned char c) { return c < 0x20 || c == 0x7f; })
      || has_part(value, "\u00A0") || has_part(value, "\u200B") || has_part(value, "\uFEFF"))
    return "it has a line break or an invisible character: remove it";
  if (value.ends_with(';') || value.ends_with(','))
    return "it ends with a separator: repeat the option, or write a list as a, b in a settings "
           "file";
  return {};
}

std::string_view name_mistake(std::string_view name) {
  if (const auto why = value_mistake(name); !why.empty()) return why;
  if (has_part(name, "\"")) return kept_quotes;
  if (name.find_first_of(";|\\") != name.npos || name.starts_with('[') || name.starts_with('(')
      || name.starts_with('{'))
    return "it has a separator or a bracket: repeat the option, or write a list as a, b in a "
           "settings file";
  if (has_part(name, "\xEF\xBC") || has_part(name, "\xEF\xBD")) // U+FF00 to U+FF7F
    return "it has full-width letters or punctuation: type them in ASCII";
  if (has_part(name, "${") || has_part(name, "$("))
    return "it has a variable that was not replaced: write the name itself";
  return {};
}

std::string_view cut_rule_mistake(std::string_view before, std::string_view comment) {
  if (looks_like_name(comment) && (before.ends_with(',') || before.ends_with(" on")))
    return unquoted_mark;
  if (hidden_condition(before, comment) == evidence::plain)
    return "the rule would apply without that condition: remove the # or ; before it, or move the "
           "comment to a line of its own";
  return {};
}

std::string_view cut_rule_doubt(std::string_view before, std::string_view comment) {
  if (looks_like_name(comment) && has_part(before, "=")
      && std::isdigit(static_cast<unsigned char>(comment[1])) != 0)
    return unquoted_mark;
  if (hidden_condition(before, comment) != evidence::none)
    return "the rule applies without that condition unless you remove the # or ; before it";
  if (comment.starts_with(';') && is_valid_rule(comment_text(comment)))
    return "write each rule on a line of its own";
  return {};
}

std::string_view cut_list_mistake(std::string_view before, std::string_view comment) {
  if (looks_like_name(comment) && (before.empty() || before.ends_with(',')))
    return "put a name that starts with # in quotes, or a space after the # of a comment";
  return {};
}

std::string_view cut_list_doubt(std::string_view before, std::string_view comment) {
  const auto text = comment_text(comment);
  const auto first_word = text.substr(0, text.find_first_of(" \t"));
  const auto next = text.find_first_not_of(" \t", first_word.size());
  const bool is_list = !text.empty()
                       && (next == text.npos || text[next] == ';' || text[next] == '#'
                           || first_word.ends_with(',') || first_word.ends_with(';'));
  if (comment.starts_with(';') && is_list && !before.empty()) return "separate names with commas";
  if (looks_like_name(comment) && is_list && !before.empty())
    return "separate names with commas, and put a name that starts with # in quotes";
  return {};
}

} // namespace rollcall::gateway

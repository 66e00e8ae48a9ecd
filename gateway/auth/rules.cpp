#include "gateway/auth/rules.hpp"

#include "gateway/auth/claims.hpp"
#include "gateway/auth/rights.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace rollcall::gateway {

namespace {

// -- parsing

constexpr auto rule_form = R"(write PERMISSIONS on TOPICS, such as "read, track on room:*")";

struct rule_word {
  std::string text;
  bool quoted = false; ///< such a word is never a keyword
  bool after_comma = false;

  bool empty() const noexcept { return text.empty() && !quoted; }
  bool is(std::string_view keyword) const noexcept { return !quoted && text == keyword; }
  bool is_keyword() const noexcept { return is("on") || is("if") || is("for") || is("and"); }
};
using rule_words = std::span<const rule_word>;

/// Splits at spaces and commas outside double quotes. Returns nothing if a quote is not closed.
std::optional<std::vector<rule_word>> split_rule(std::string_view text) {
  std::vector<rule_word> words(1);
  bool in_quotes = false;
  for (const char c : text) {
    if (c == '"') {
      in_quotes = !in_quotes;
      words.back().quoted = true;
    } else if (!in_quotes && (c == ' ' || c == '\t' || c == ',')) {
      if (!words.back().empty()) words.emplace_back();
      if (c == ',') words.back().after_comma = true;
    } else {
      words.back().text += c;
    }
  }
  if (in_quotes) return std::nullopt;
  if (words.back().empty()) words.pop_back();
  return words;
}

/// Removes the words before the next keyword, and returns them.
rule_words take_clause(rule_words& rest) {
  const auto end =
      std::find_if(rest.begin(), rest.end(), [](const auto& x) { return x.is_keyword(); });
  const auto clause = rest.first(static_cast<std::size_t>(end - rest.begin()));
  rest = rest.subspan(clause.size());
  return clause;
}

bool take_keyword(rule_words& rest, std::string_view keyword) {
  if (rest.empty() || !rest.front().is(keyword)) return false;
  rest = rest.subspan(1);
  return true;
}

std::string misplaced_word(const rule_word& word) {
  return "\"" + word.text + "\" is out of place: separate topics with commas, end with "
         + R"(either "if CLAIM=VALUE" or "for guests", and use one --allow for each rule)";
}

// The following functions add to a rule, and return what is wrong.

std::string add_pattern(access_rule& to, std::string_view text) {
  const auto wrong = [&](const char* why) {
    return "the topic \"" + std::string{text} + "\" " + why;
  };
  if (text.empty()) return wrong("is empty: remove it");
  if (text.substr(0, text.size() - 1).find('*') != text.npos)
    return wrong("has a star before its end: a star must be the last character");
  if (text.ends_with("}*"))
    return wrong("would also match longer values of the claim: put a separator before the star, as "
                 "in org:{org_id}:*");
  if (text.find("${") != text.npos || text.find("}{") != text.npos)
    return wrong("has a claim directly after a $ or after another claim: remove the $, or separate "
                 "the claims, as in org:{org_id}:{sub}");
  auto& pattern = to.patterns.emplace_back();
  for (auto rest = text;;) {
    const auto open = rest.find_first_of("{}");
    pattern.texts.back() = rest.substr(0, open);
    if (open == rest.npos) return {};
    const auto close = rest.find_first_of("{}", open + 1);
    if (rest[open] != '{' || close == rest.npos || rest[close] != '}' || close == open + 1)
      return wrong("has an unmatched brace or empty braces: write it like user:{sub}");
    pattern.claims.emplace_back(rest.substr(open + 1, close - open - 1));
    pattern.texts.emplace_back();
    rest.remove_prefix(close + 1);
  }
}

std::string add_condition(access_rule& to, rule_words clause) {
  constexpr auto form = R"(write a condition as CLAIM or CLAIM=VALUE without spaces, such as "if )"
                        R"(role=admin", and join conditions with "and")";
  if (clause.size() != 1) return form;
  const auto& text = clause.front().text;
  const auto equals = text.find('=');
  auto& condition = to.conditions.emplace_back();
  condition.claim = text.substr(0, equals);
  if (equals != text.npos) condition.value = text.substr(equals + 1);
  const auto& value = condition.value;
  if (condition.claim.empty() || condition.claim.find_first_of("{}!<>") != text.npos
      || (value && (value->empty() || value->starts_with('='))))
    return form;
  if (value && !clause.front().quoted && value->find_first_of("*{'") != text.npos)
    return "the value of a condition is compared as text: remove the star, braces or single "
           "quotes, or put the value in double quotes";
  return {};
}

std::string add_clauses(access_rule& to, rule_words rest) {
  const auto rights = take_clause(rest);
  if (rights.empty() || !take_keyword(rest, "on")) return rule_form;
  for (const auto& word : rights) {
    const auto one = right_named(word.text);
    if (!one)
      return "\"" + word.text
             + "\" is not a permission: use read, track, broadcast, disconnect or backend";
    to.rights = to.rights | *one;
  }
  for (const auto& word : take_clause(rest)) {
    // Otherwise "on staff when role=admin" would give three topics to everybody.
    if (!to.patterns.empty() && !word.after_comma) return misplaced_word(word);
    if (!word.quoted && word.text.find_first_of("$<") != word.text.npos)
      return "the topic \"" + word.text
             + "\" has a $ or <: write a claim like user:{sub}, or put a "
               "literal name in double quotes";
    if (auto why = add_pattern(to, word.text); !why.empty()) return why;
  }
  if (to.patterns.empty()) return rule_form;
  if (take_keyword(rest, "for")) {
    to.for_guests = take_keyword(rest, "guests");
    if (!to.for_guests) return R"(write "for guests", or a condition such as "if role=admin")";
  } else if (take_keyword(rest, "if")) {
    do {
      if (auto why = add_condition(to, take_clause(rest)); !why.empty()) return why;
    } while (take_keyword(rest, "and"));
  }
  return rest.empty() ? "" : misplaced_word(rest.front());
}

/// Returns why a well-formed rule cannot do what it says.
std::string check_meaning(const access_rule& rule) {
  const auto any_pattern = [&](auto test) {
    return std::any_of(rule.patterns.begin(), rule.patterns.end(), test);
  };
  if ((rule.rights & (right::disconnect | right::backend)) != 0 && rule.for_guests)
    return "guests cannot have disconnect or backend: remove that permission";
  if ((rule.rights & static_cast<unsigned>(right::backend)) != 0
      && any_pattern([](const auto& x) { return x.texts != std::vector<std::string>{"*"}; }))
    return R"(the permission backend applies to all topics: give it in a rule with "on *")";
  if (rule.for_guests && any_pattern([](const auto& x) { return !x.claims.empty(); }))
    return "guests have no claims: remove the claim from the topic";
  return {};
}

// -- applying

std::vector<std::string> values_for_rule(const grant& rights, const std::string& claim) {
  if (claim == "sub" && rights.subject) return {*rights.subject};
  return claim_values(rights.claims.view(), claim);
}

bool rule_applies(const access_rule& rule, const grant& rights) {
  if (rule.for_guests) return true;
  // A token without a user may be public, as Supabase's anon key is.
  if (rule.conditions.empty()) return rights.subject.has_value();
  return std::all_of(rule.conditions.begin(), rule.conditions.end(), [&](const auto& condition) {
    const auto values = values_for_rule(rights, condition.claim);
    return std::any_of(values.begin(), values.end(), [&](const std::string& x) {
      return condition.value ? x == *condition.value : x != "false";
    });
  });
}

/// Returns the pattern once for each combination of its claims' values; nothing if there are more
/// than `room`.
std::optional<std::vector<std::string>> expand_pattern(const access_rule::pattern& pattern,
                                                       const grant& rights, std::size_t room) {
  std::vector<std::string> names{pattern.texts.front()};
  for (std::size_t i = 0; i < pattern.claims.size(); ++i) {
    const auto values = values_for_rule(rights, pattern.claims[i]);
    if (names.size() * values.size() > room) return std::nullopt;
    std::vector<std::string> longer;
    for (const auto& name : names)
      for (const auto& value : values)
        if (name.size() + value.size() <= limits{}.max_topic_bytes) // no topic is longer
          longer.push_back(name + value + pattern.texts[i + 1]);
    names = std::move(longer);
  }
  if (names.size() > room) return std::nullopt;
  return names;
}

} // namespace

std::variant<access_rule, std::string> parse_rule(std::string_view text) {
  if (std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < 0x20 && c != '\t'; }))
    return "a rule must be one line: use one --allow for each rule";
  for (const std::string_view mark : {"\u00A0", "\u201C", "\u201D", "\u201E"})
    if (text.find(mark) != text.npos)
      return "it has a typographic quote or a no-break space: replace it with a plain one";
  const auto words = split_rule(text);
  if (!words) return "the closing quote is missing";
  access_rule rule;
  auto why = add_clauses(rule, *words);
  if (why.empty()) why = check_meaning(rule);
  if (!why.empty()) return why;
  return rule;
}

std::variant<access_rules, std::string> access_rules::parse(const std::vector<std::string>& texts) {
  access_rules result;
  std::size_t patterns = 0;
  for (const auto& text : texts) {
    auto parsed = parse_rule(text);
    if (const auto* why = std::get_if<std::string>(&parsed))
      return "--allow \"" + text + "\": " + *why;
    const auto& rule = result.rules_.emplace_back(std::get<access_rule>(std::move(parsed)));
    patterns += rule.patterns.size();
    if (patterns > max_rule_patterns)
      return "--allow names more than " + std::to_string(max_rule_patterns)
             + " topics: combine them with a star or a claim";
    if (rule.for_guests) result.guest_ = grant{};
  }
  if (result.guest_) result.apply(*result.guest_);
  return result;
}

std::string access_rules::apply(grant& rights) const {
  if (rules_.empty()) return {};
  const bool names_topics = !rights.topics.empty();
  auto room = max_rule_patterns;
  for (const auto& rule : rules_) {
    if (!rule_applies(rule, rights)) continue;
    for (const auto& pattern : rule.patterns) {
      auto names = expand_pattern(pattern, rights, room);
      if (!names)
        return "the rules of --allow give this token more than " + std::to_string(max_rule_patterns)
               + " topics: put fewer values into its claims";
      room -= names->size();
      // Only a star of the rule is a wildcard. A star at the end of a claim is text.
      const bool is_prefix = pattern.texts.back().ends_with('*');
      for (auto& name : *names) {
        if (is_prefix || !name.ends_with('*'))
          rights.topics.emplace_back(std::move(name), rule.rights);
        else if (name != "*") // `disconnect` for that topic would mean all topics
          rights.literal_topics.emplace_back(std::move(name), rule.rights);
      }
    }
  }
  // A token without `sub` may use any key, which no rule should allow by accident.
  rights.guest = !rights.subject && !names_topics && !is_backend(rights)
                 && !rights.allows("*", right::disconnect);
  return {};
}

bool access_rules::is_public(std::string_view topic) const noexcept {
  return guest_ && std::any_of(guest_->topics.begin(), guest_->topics.end(), [&](const auto& x) {
           return matches(x.first, topic);
         });
}

std::string_view why_not_private(const gateway_options& options, const access_rules& rules,
                                 std::string_view topic) {
  if (!verifies_tokens(options) && !options.authorize && !options.joins)
    return "the channel cannot be private, because this gateway admits everybody: make it require "
           "tokens (--jwt-key-url or --jwt-secret-file), or remove the channel's private option";
  if (rules.is_public(topic))
    return "the channel cannot be private, because --allow opens it for guests: use another "
           "channel, or remove the channel's private option";
  return {};
}

} // namespace rollcall::gateway

#include "gateway/auth/rules.hpp"

#include "gateway/auth/claims.hpp"
#include "gateway/auth/rights.hpp"

#include <algorithm>
#include <cctype>
#include <map>
#include <set>
#include <span>
#include <utility>

namespace rollcall::gateway {

namespace {

// -- parsing

constexpr auto rule_form = R"(write PERMISSIONS on TOPICS, such as "read, track on room:*")";

struct rule_word {
  std::string text;
  bool quoted = false; ///< such a word is never a keyword
  std::string bare;    ///< the characters outside quotes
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
      if (!in_quotes) words.back().bare += c;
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

/// Returns why a word in the list of topics was evidently not meant as one; empty if it was.
std::string_view topic_mistake(const rule_word& word, const rule_word& first) {
  const auto& text = word.bare;
  const auto has = [&](const char* characters) {
    return text.find_first_of(characters) != text.npos;
  };
  const bool is_first = &word == &first;
  if (has("$<")) return "has a $ or <: write a claim like user:{sub}";
  // A topic such as messages:room=7 is taken as one if it comes first, or after one like it.
  const bool may_have_equals = has("{*") || (has(":") && first.text.contains('='));
  if ((has("=") && !may_have_equals) || (!is_first && has(">")))
    return R"(looks like a condition: write it as in "read on staff if role=admin")";
  const bool subtracts = !is_first && first.text.ends_with('*') && text.find_first_of("-^~") == 0;
  if (text.starts_with('!') || subtracts)
    return "looks like an exception, but rules only add permissions: name the allowed topics";
  if (has(";")) return "has a semicolon: separate topics with commas";
  if (text.find_first_of("'`[") == 0) return "begins with a single quote or a bracket: remove it";
  return {};
}

// The following functions add to a rule, and return what is wrong.

std::string add_pattern(access_rule& to, std::string_view text) {
  const auto wrong = [&](const char* why) {
    return "the topic \"" + std::string{text} + "\" " + why;
  };
  if (text.empty()) return wrong("is empty: remove it");
  if (text.substr(0, text.size() - 1).contains('*'))
    return wrong("has a star before its end: a star must be the last character");
  if (text.ends_with("}*"))
    return wrong("would also match longer values of the claim: put a separator before the star, as "
                 "in org:{org_id}:*");
  if (text.contains("${") || text.contains("}{"))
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
  if (clause.front().bare.contains(';'))
    return R"(a condition has a semicolon: join conditions with "and", or put the value in double quotes)";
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
  const auto topics = take_clause(rest);
  // Otherwise "on staff when role=admin" would give three topics to everybody.
  for (const auto& word : topics)
    if (&word != topics.data() && !word.after_comma) return misplaced_word(word);
  for (const auto& word : topics) {
    if (const auto why = topic_mistake(word, topics.front()); !why.empty())
      return "the topic \"" + word.text + "\" " + std::string{why}
             + ", or put a literal name in double quotes";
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

bool is_editable_by_users(std::string_view claim) {
  return claim.substr(0, claim.find('.')) == "user_metadata";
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
  if (std::ranges::any_of(rule.conditions, is_editable_by_users, &access_rule::condition::claim)
      || any_pattern(
          [](const auto& x) { return std::ranges::any_of(x.claims, is_editable_by_users); }))
    return "users can edit their user_metadata, and so give themselves these permissions: store "
           "the value in app_metadata, and use that claim";
  return {};
}

std::vector<std::string> shared_claim_paths(const access_rule& rule,
                                            const access_rule::pattern& pattern) {
  std::set<std::string> claims{pattern.claims.begin(), pattern.claims.end()}, seen, shared;
  for (const auto& condition : rule.conditions) claims.insert(condition.claim);
  for (const auto& claim : claims)
    for (auto dot = claim.find('.'); dot != claim.npos; dot = claim.find('.', dot + 1))
      if (!seen.insert(claim.substr(0, dot)).second) shared.insert(claim.substr(0, dot));
  return {shared.begin(), shared.end()};
}

// -- applying

/// The claims of a token, each read once. A nested scope shows only one element of an array.
class claim_scope {
public:
  explicit claim_scope(const grant& rights) : root_(rights.claims.view()) {
    if (rights.subject) values_["sub"] = {*rights.subject};
  }
  claim_scope(claim_scope& outer, const std::string& array, meta_view element)
      : outer_(&outer), prefix_(array + '.'), root_(element) {}

  meta_view find(std::string_view path) const {
    if (outer_ != nullptr && !path.starts_with(prefix_)) return outer_->find(path);
    return find_claim(root_, path.substr(prefix_.size()));
  }

  /// Returns them in sorted order.
  const std::vector<std::string>& values(const std::string& path) {
    if (outer_ != nullptr && !path.starts_with(prefix_)) return outer_->values(path);
    const auto [at, fresh] = values_.try_emplace(path);
    if (fresh) {
      at->second = claim_values(root_, path.substr(prefix_.size()));
      std::ranges::sort(at->second);
    }
    return at->second;
  }

private:
  claim_scope* outer_ = nullptr;
  std::string prefix_;
  meta_view root_;
  std::map<std::string, std::vector<std::string>> values_;
};

/// Databases and templates write a flag that is off in all these ways.
bool means_no(std::string value) {
  std::erase_if(value, [](unsigned char c) { return std::isspace(c) != 0; });
  for (auto& c : value) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  constexpr std::string_view words[] = {"", "0", "false", "no", "off", "null", "none", "undefined"};
  return std::ranges::find(words, value) != std::end(words);
}

/// Returns the first condition that does not hold; null if all do.
const access_rule::condition* unmet_condition(const access_rule& rule, claim_scope& claims) {
  for (const auto& x : rule.conditions) {
    const auto& values = claims.values(x.claim);
    const bool holds = x.value            ? std::ranges::binary_search(values, *x.value)
                       : x.claim == "sub" ? !values.empty()
                                          : !std::ranges::all_of(values, means_no);
    if (!holds) return &x;
  }
  return nullptr;
}

/// A token without a user may be public, as Supabase's anon key is.
bool lacks_subject(const access_rule& rule, const grant& rights) {
  return !rule.for_guests && rule.conditions.empty() && !rights.subject;
}

/// Returns the claim that keeps the rule, or some of its topics, from applying; empty if none does.
std::string why_limited(const access_rule& rule, const grant& rights, claim_scope& claims) {
  if (lacks_subject(rule, rights)) return "a rule without a condition needs the claim sub";
  const auto describe = [&](const std::string& claim) {
    if (const auto value = claims.find(claim))
      return "the claim " + claim + " is " + value.to_json();
    return "the claim " + claim
           + (claims.values(claim).empty() ? " is missing" : " has other values");
  };
  if (const auto* unmet = unmet_condition(rule, claims)) return describe(unmet->claim);
  for (const auto& pattern : rule.patterns)
    for (const auto& claim : pattern.claims)
      if (claims.values(claim).empty()) return describe(claim);
  return {};
}

/// Returns true if the value contains the text that follows claim `i`, and so would reach the
/// topics of another value: with t:{tenant}:*, the tenants "a" and "a:b" would share t:a:b:news.
bool has_separator(const access_rule::pattern& pattern, std::size_t i, const std::string& value) {
  std::string_view separator = pattern.texts[i + 1];
  if (separator.ends_with('*'))
    separator.remove_suffix(1);
  else if (i + 1 == pattern.claims.size())
    return false;
  return std::string{value}.append(separator).find(separator) < value.size();
}

/// Returns the pattern once for each combination of its claims' values; nothing if there are more
/// than `room`.
std::optional<std::vector<std::string>> expand_pattern(const access_rule::pattern& pattern,
                                                       claim_scope& claims, std::size_t room) {
  std::vector<std::string> names{pattern.texts.front()};
  for (std::size_t i = 0; i < pattern.claims.size(); ++i) {
    const auto& values = claims.values(pattern.claims[i]);
    if (names.size() * values.size() > room) return std::nullopt;
    std::vector<std::string> longer;
    for (const auto& name : names)
      for (const auto& value : values)
        if (name.size() + value.size() <= limits{}.max_topic_bytes // no topic is longer
            && !has_separator(pattern, i, value))
          longer.push_back(name + value + pattern.texts[i + 1]);
    names = std::move(longer);
  }
  if (names.size() > room) return std::nullopt;
  return names;
}

/// Returns a warning if `expand_pattern` leaves out a value for its separator.
std::string separator_warning(const access_rule::pattern& pattern, claim_scope& claims) {
  for (std::size_t i = 0; i < pattern.claims.size(); ++i)
    for (const auto& value : claims.values(pattern.claims[i]))
      if (has_separator(pattern, i, value))
        return "a value of the claim " + pattern.claims[i]
               + " gives no topic, because it contains the separator that follows the claim in "
                 "--allow: use a separator that no value contains";
  return {};
}

/// Collects the topics that rules give to one token.
struct topic_collector {
  struct entry {
    const access_rule* rule = nullptr;
    rule_effect::topic topic;
  };
  std::vector<entry> all;
  std::string warning;

  /// Claims within one array are read from the same element. Otherwise "org:{orgs.id} if
  /// orgs.role=admin" would give an admin of one organization all its other ones.
  /// Returns false if there are too many topics.
  bool add(const access_rule& rule, const access_rule::pattern& pattern, claim_scope& claims,
           std::span<const std::string> shared_paths) {
    if (unmet_condition(rule, claims) != nullptr) return true;
    for (; !shared_paths.empty(); shared_paths = shared_paths.subspan(1)) {
      const auto array = claims.find(shared_paths.front());
      if (array.type() != meta_view::kind::array) continue;
      for (const auto element : array) {
        if (element.value.type() != meta_view::kind::map) continue;
        claim_scope inner{claims, shared_paths.front(), element.value};
        if (!add(rule, pattern, inner, shared_paths.subspan(1))) return false;
      }
      return true;
    }
    auto names = expand_pattern(pattern, claims, max_rule_patterns - all.size());
    if (!names) return false;
    if (warning.empty()) warning = separator_warning(pattern, claims);
    // Only a star of the rule is a wildcard. A star at the end of a claim is text.
    const bool is_prefix = pattern.texts.back().ends_with('*');
    for (auto& name : *names)
      if (is_prefix || name != "*") all.push_back({&rule, {std::move(name), is_prefix}});
    return true;
  }
};

/// A token without `sub` may use any key, which no rule should allow by accident. So it has the
/// permissions of rules only as a guest, unless it was evidently made for a server.
void add_topics(grant& rights, std::vector<topic_collector::entry> all) {
  const auto has_everywhere = [&](right one) {
    return rights.allows({}, one) || std::ranges::any_of(all, [&](const auto& x) {
             return x.topic.name == "*" && (x.rule->rights & static_cast<unsigned>(one)) != 0;
           });
  };
  const bool has_identity = rights.subject || has_everywhere(right::backend);
  const bool is_server = !has_identity && has_everywhere(right::disconnect);
  rights.guest = !has_identity && !is_server && rights.topics.empty();
  for (auto& [rule, topic] : all) {
    const bool in_own_role = has_identity || rights.guest || (is_server && !rule->for_guests);
    auto& to =
        topic.is_prefix || !topic.name.ends_with('*') ? rights.topics : rights.literal_topics;
    to.emplace_back(std::move(topic.name), in_own_role ? rule->rights : as_guest(rule->rights));
  }
}

/// Returns true if a condition says only that a user has signed in to the application.
bool holds_for_all_users(const access_rule::condition& x) {
  if (x.value == "authenticated") return true;
  if (x.claim == "is_anonymous" || x.claim == "email_verified") return true;
  constexpr std::string_view usual[] = {"sub", "iss",   "aud",  "azp",  "exp",
                                        "iat", "email", "role", "scope"};
  return !x.value && std::ranges::find(usual, x.claim) != std::end(usual);
}

} // namespace

std::string rule_warning(const std::string& text) {
  const auto rule = parse_rule(text).value();
  const auto strong = rule.rights & (right::disconnect | right::backend);
  if (strong == 0 || !std::ranges::all_of(rule.conditions, holds_for_all_users)
      || std::ranges::none_of(rule.patterns, [](const auto& x) { return x.claims.empty(); }))
    return {};
  return "--allow \"" + text + "\" gives " + permission_names(strong)
         + R"( to every user: add a condition that only trusted callers meet, such as "if role=service_role")";
}

std::expected<access_rule, std::string> parse_rule(std::string_view text) {
  text = text.substr(0, text.find_last_not_of("\r\n") + 1);
  if (text.size() > 1 && text.find_first_of("\"'") == 0
      && text.find(text.front(), 1) == text.size() - 1)
    return std::unexpected{"the quotes around it would be part of the rule: remove them"};
  if (std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < 0x20 && c != '\t'; }))
    return std::unexpected{"a rule must be one line: use one --allow for each rule"};
  for (const std::string_view mark : {"\u00A0", "\u201C", "\u201D", "\u201E"})
    if (text.contains(mark))
      return std::unexpected{
          "it has a typographic quote or a no-break space: replace it with a plain one"};
  const auto words = split_rule(text);
  if (!words) return std::unexpected{"the closing quote is missing"};
  access_rule rule;
  auto why = add_clauses(rule, *words);
  if (why.empty()) why = check_meaning(rule);
  if (!why.empty()) return std::unexpected{std::move(why)};
  for (auto& pattern : rule.patterns) pattern.shared_paths = shared_claim_paths(rule, pattern);
  return rule;
}

std::expected<access_rules, std::string>
access_rules::parse(const std::vector<std::string>& texts) {
  access_rules result;
  std::size_t patterns = 0;
  for (const auto& text : texts) {
    auto parsed = parse_rule(text);
    if (!parsed) return std::unexpected{"--allow \"" + text + "\": " + parsed.error()};
    const auto& rule = result.rules_.emplace_back(std::move(*parsed));
    patterns += rule.patterns.size();
    if (patterns > max_rule_patterns)
      return std::unexpected{"--allow names more than " + std::to_string(max_rule_patterns)
                             + " topics: combine them with a star or a claim"};
    if (rule.for_guests) result.guest_ = grant{};
  }
  if (result.guest_) result.apply(*result.guest_);
  return result;
}

std::string access_rules::apply(grant& rights, std::vector<rule_effect>* effects,
                                const std::function<void(const std::string&)>& warn) const {
  if (rules_.empty()) return {};
  claim_scope claims{rights};
  topic_collector topics;
  for (const auto& rule : rules_) {
    const auto before = topics.all.size();
    for (const auto& pattern : rule.patterns)
      if (!lacks_subject(rule, rights) && !topics.add(rule, pattern, claims, pattern.shared_paths))
        return "the rules of --allow give this token more than " + std::to_string(max_rule_patterns)
               + " topics: put fewer values into its claims";
    const auto warning = std::exchange(topics.warning, {});
    if (warn && !warning.empty()) warn(warning);
    if (effects == nullptr) continue;
    auto& effect = effects->emplace_back(rule_effect{rule.rights});
    for (const auto& x : std::span{topics.all}.subspan(before)) effect.topics.push_back(x.topic);
    effect.warning = warning;
    effect.why_not = why_limited(rule, rights, claims);
    if (effect.topics.empty() && effect.why_not.empty())
      effect.why_not = "no value of the claims both meets all conditions and makes a valid topic";
  }
  add_topics(rights, std::move(topics.all));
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

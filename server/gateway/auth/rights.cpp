#include "gateway/auth/rights.hpp"

#include "base/text.hpp"
#include "common/topic_pattern.hpp"
#include "json/read.hpp"
#include "json/to_meta.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <cmath>
#include <algorithm>

namespace rollcall::gateway {

namespace json = boost::json;

bool matches(std::string_view pattern, std::string_view topic) noexcept {
  return matches_topic(pattern, topic);
}

std::optional<right> right_named(std::string_view name) noexcept {
  for (const auto& [one, its_name] : right_names)
    if (name == its_name) return one;
  return std::nullopt;
}

bool is_backend(const grant& rights) noexcept { return rights.allows({}, right::backend); }

bool have_same_claims(const grant& a, const grant& b) {
  const auto lasting = [](const grant& x) {
    // Those of JWT and OpenID Connect, then those of Supabase, Keycloak, Clerk and Entra ID.
    static constexpr std::string_view times_and_ids[] = {
        "exp", "nbf", "iat", "jti", "auth_time", "nonce", "sid", "at_hash", "c_hash",
        "session_id", "session_state", "fva", "uti", "aio", "rh"};
    std::string text;
    for (const auto [name, value] : x.claims.view()) {
      if (std::ranges::count(times_and_ids, name) != 0) continue;
      append_json_string(text, name);
      append_json(text, value);
    }
    return text;
  };
  // `authorize` may give another user or other permissions without any claims.
  return a.subject == b.subject && a.everything == b.everything && a.topics == b.topics
         && a.literal_topics == b.literal_topics && lasting(a) == lasting(b);
}

bool verifies_tokens(const gateway_options& o) noexcept {
  return !o.jwt_secret_file.empty() || !o.jwt_key_file.empty() || !o.jwt_key_url.empty();
}

foreign_topics foreign_topics_of(const gateway_options& o) noexcept {
  return !o.allow.empty() || o.authorize || o.joins ? foreign_topics::ignore : foreign_topics::reject;
}

std::string permission_names(unsigned bits) {
  std::string text;
  for (const auto& [one, name] : right_names)
    if ((bits & static_cast<unsigned>(one)) != 0) text.append(text.empty() ? "" : ", ").append(name);
  return text;
}

namespace {

std::optional<unsigned> read_rights(const json::value& x) {
  const auto* names = x.if_array();
  if (names == nullptr) return std::nullopt;
  unsigned result = 0;
  for (const auto& name : *names) {
    const auto* text = name.if_string();
    if (text == nullptr) return std::nullopt;
    // an unknown right, of a later version, grants nothing
    if (const auto one = right_named(text->subview())) result = result | *one;
  }
  return result;
}

std::string wrong_claim(const char* name, const char* form, const json::value& given) {
  const std::string is = given.is_number()   ? json::serialize(given)
                         : given == ""       ? "an empty string"
                         : given.is_string() ? "a string"
                         : given.is_array()  ? "an array"
                         : given.is_object() ? "that object"
                                             : "null or a boolean";
  return std::string{"the claim "} + name + " of the token must be " + form + ", not " + is;
}

/// Replaces the numbers that a meta cannot hold, so that they do not hide the values beside them.
void replace_large_numbers(json::value& x) {
  if (auto* elements = x.if_array())
    for (auto& one : *elements) replace_large_numbers(one);
  else if (auto* fields = x.if_object())
    for (auto& one : *fields) replace_large_numbers(one.value());
  else if (x.is_uint64())
    x = json::serialize(x);
  else if (x.is_double() && !to_meta_value(x))
    x = nullptr; // it has lost digits
}

/// Returns false, and changes nothing, if the claim has another form.
bool read_topics(const json::value& claim, grant& to) {
  if (!claim.is_object()) return false;
  decltype(to.topics) all;
  for (const auto& member : claim.get_object()) {
    const auto rights = read_rights(member.value());
    if (!rights) return false;
    all.emplace_back(std::string{member.key().data(), member.key().size()}, *rights);
  }
  to.topics = std::move(all);
  return true;
}

/// Returns the claims that a meta can hold, so that one unusual claim does not hide the others.
meta storable_claims(const json::object& all) {
  meta_value::map kept;
  for (const auto& claim : all) {
    auto read = to_meta_value(claim.value());
    if (read) kept.emplace_back(claim.key(), std::move(*read));
  }
  return meta{meta_value{std::move(kept)}};
}

} // namespace

std::variant<grant, std::string> read_claims(std::string_view claims, foreign_topics foreign) {
  boost::system::error_code error;
  std::string space;
  claims = without_half_pairs(claims, space);
  auto value = json::parse({claims.data(), claims.size()}, error);
  if (error || !value.is_object()) return "the claims of the token are not a JSON object";
  const auto& all = value.get_object();
  grant result;
  if (const auto* sub = all.if_contains("sub")) {
    if (sub->is_int64() || sub->is_uint64()) // the ID of a database row
      result.subject = json::serialize(*sub);
    else if (sub->is_string() && !sub->get_string().empty())
      result.subject = std::string{sub->get_string().data(), sub->get_string().size()};
    else
      return wrong_claim("sub", "a non-empty string or an integer", *sub);
  }
  if (const auto* aud = all.if_contains("aud")) {
    const json::array one{*aud};
    for (const auto& x : aud->is_array() ? aud->get_array() : one) {
      if (!x.is_string()) return wrong_claim("aud", "a string or an array of strings", x);
      result.audiences.emplace_back(x.get_string().data(), x.get_string().size());
    }
  }
  for (const char* name : {"exp", "nbf"}) {
    const auto* when = all.if_contains(name);
    if (when == nullptr) continue;
    constexpr auto form = "a number of seconds since 1970, such as 1767225600";
    if (!when->is_number()) return wrong_claim(name, form, *when);
    boost::system::error_code no_number;
    const auto seconds = when->to_number<double>(no_number);
    // Beyond this it is a time in milliseconds.
    if (no_number || !std::isfinite(seconds) || std::abs(seconds) > 1e12)
      return wrong_claim(name, form, *when);
    auto& to = std::string_view{name} == "exp" ? result.expires : result.not_before;
    to = std::chrono::seconds{static_cast<long long>(seconds)};
  }
  if (const auto* topics = all.if_contains("topics")) {
    constexpr auto form = R"(an object like {"room:*":["read","track","broadcast"]})";
    if (!read_topics(*topics, result) && foreign == foreign_topics::reject)
      return wrong_claim("topics", form, *topics);
  }
  replace_large_numbers(value);
  result.claims = storable_claims(all);
  return result;
}

} // namespace rollcall::gateway

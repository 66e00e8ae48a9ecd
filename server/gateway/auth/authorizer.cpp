#include "gateway/auth/authorizer.hpp"

#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "gateway/auth/sender.hpp"
#include "json/names.hpp"

#include <algorithm>
#include <cctype>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_shown_bytes = 100; // of a topic or key, because denials are logged

bool names_many_topics(const access_request& x) noexcept { return x.is_prefix || x.topic.empty(); }

/// Returns the permissions that the grant has in every topic of the request.
unsigned held_permissions(const grant& rights, const access_request& x) noexcept {
  if (rights.everything) return ~0U;
  const bool many = names_many_topics(x);
  unsigned held = 0;
  for (const auto& [pattern, bits] : rights.topics)
    if ((bits & ~held) != 0 && (!many || pattern.ends_with('*')) && matches(pattern, x.topic))
      held |= bits;
  for (const auto& [name, bits] : rights.literal_topics)
    if (!many && name == x.topic) held |= bits;
  // A caller who is a guest in this topic stays one, so added permissions do not free her key.
  return held | ((held & as_guest(~0U)) != 0 ? as_guest(x.added) : x.added);
}

bool holds_in_any_role(unsigned held, right one) noexcept {
  return (held & (one | as_guest(0U | one))) != 0;
}

/// Returns the permission that an operation on a topic needs.
right permission_for(access_to what) noexcept {
  if (what == access_to::ban) return right::disconnect;
  return what == access_to::track        ? right::track
         : what == access_to::broadcast  ? right::broadcast
         : what == access_to::disconnect ? right::disconnect
                                         : right::read;
}

denial check_permission(unsigned held, right one, std::string_view topic) noexcept {
  if (one != right::read && is_reserved_topic(topic)) return denial::reserved_topic;
  return holds_in_any_role(held, one) ? denial::none : denial::no_permission;
}

caller_role role_of(const grant& rights, const access_request& x, unsigned held) noexcept {
  auto one = permission_for(x.what);
  if (x.what == access_to::use_key) // others see a key in the list, or else in events
    for (const auto shows_key : {right::broadcast, right::track})
      if (holds_in_any_role(held, shows_key)) one = shows_key;
  const bool only_as_guest = holds_in_any_role(held, one) && (held & (0U | one)) == 0;
  if (rights.guest || (only_as_guest && x.what != access_to::use_lease)) return caller_role::guest;
  if (x.way == way_in::http && is_backend(rights)) return caller_role::backend;
  return rights.subject ? caller_role::user : caller_role::service;
}

denial check_key(const grant& rights, const access_request& x, const access_decision& as) noexcept {
  if (x.key.empty() || x.key == as.key) return denial::none;
  if (as.role == caller_role::guest) return denial::key_of_guest;
  return rights.subject ? denial::other_key : denial::none;
}

denial check_request(const grant& rights, const access_request& x, const access_decision& as,
                     unsigned held) noexcept {
  const auto permission = check_permission(held, permission_for(x.what), x.topic);
  // A guest has a key only for the duration of a socket.
  const bool only_reads = as.role == caller_role::guest && x.way == way_in::http;
  switch (x.what) {
  case access_to::nothing:
    break;
  case access_to::monitor:
  case access_to::connect:
  case access_to::list_topics:
    return denial::none;
  case access_to::scrape:
    return as.role == caller_role::backend ? denial::none : denial::not_backend;
  case access_to::read_totals:
    if (rights.everything || !rights.literal_topics.empty()
        || std::ranges::any_of(rights.topics, [](const auto& one) { return one.second != 0; }))
      return denial::none;
    break;
  case access_to::read:
    return permission;
  case access_to::use_key:
  case access_to::use_lease:
    return only_reads ? denial::guests_only_read : check_key(rights, x, as);
  case access_to::track:
  case access_to::broadcast:
    if (only_reads) return denial::guests_only_read;
    return permission != denial::none ? permission : check_key(rights, x, as);
  case access_to::disconnect:
    if (as.role == caller_role::guest) return denial::guests_only_read;
    return rights.subject == x.key ? denial::none : permission;
  case access_to::ban: // A moderator with only `disconnect` could lift her own ban.
    return as.role == caller_role::backend ? permission : denial::not_backend;
  }
  return denial::no_permission;
}

/// Returns true if a rule and a shell both read this text, in double quotes, as itself.
bool fits_into_rule(std::string_view text) {
  return text.size() <= max_shown_bytes && std::ranges::all_of(text, [](unsigned char c) {
           return std::isalnum(c) != 0
                  || std::string_view{":_-./@|"}.contains(static_cast<char>(c));
         });
}

std::string missing_permission_text(const grant& rights, const access_request& x) {
  const auto name = permission_names(0U | permission_for(x.what));
  const auto pattern = std::string{x.topic} + (names_many_topics(x) ? "*" : "");
  std::string text = rights.guest ? "guests lack" : "the token lacks";
  text += " the " + name + " permission for the topic ";
  append_json_string(text, truncate_utf8(pattern, max_shown_bytes));
  if (pattern.size() > max_shown_bytes) text += "...";
  if (rights.guest)
    return text
           + ": send a token that has a sub claim (with supabase-js, await realtime.setAuth() "
             "before you subscribe), or that has this permission in its topics claim";
  if (!x.is_prefix && (x.topic.empty() || x.topic.ends_with('*')))
    return text + ": name one topic, because a request cannot use a wildcard";
  text += ": add it to the token's topics claim";
  if (rights.subject && fits_into_rule(*rights.subject) && fits_into_rule(x.topic))
    text += ", or give the gateway the rule --allow \"" + name + " on " + pattern
            + " if sub=" + *rights.subject + "\"";
  return text;
}

} // namespace

bool grant::allows(std::string_view topic, right what) const noexcept {
  return check_permission(held_permissions(*this, {.topic = topic}), what, topic) == denial::none;
}

access_decision decide(const grant& rights, const access_request& x) noexcept {
  const auto held = held_permissions(rights, x);
  access_decision result{.role = role_of(rights, x, held)};
  if (rights.subject)
    result.key = *rights.subject;
  else if (result.role == caller_role::guest)
    result.key = x.guest_key;
  result.why = check_request(rights, x, result, held);
  return result;
}

unsigned usable_permissions(const grant& rights, access_request x) noexcept {
  unsigned bits = 0;
  for (const auto what :
       {access_to::read, access_to::track, access_to::broadcast, access_to::disconnect}) {
    x.what = what;
    if (decide(rights, x)) bits = bits | permission_for(what);
  }
  return bits;
}

std::string denial_text(const grant& rights, const access_request& x, denial why) {
  switch (why) {
  case denial::none:
    return {};
  case denial::no_permission:
    break;
  case denial::reserved_topic:
    return "topics that start with rollcall: are read-only: use another topic";
  case denial::guests_only_read:
    return "the HTTP API is read-only for guests: send a token that has the claim sub, or that has "
           "the permission for this request in its topics claim";
  case denial::key_of_guest:
    return "a guest cannot choose its key: omit the key, or send a token that has the claim sub";
  case denial::other_key:
    return "the key must equal the token's sub claim: omit the key, or use a token of that user";
  case denial::not_backend:
    if (x.what == access_to::scrape)
      return "only the backend may read /metrics here: send a token that has the permission "
             "backend for *, or use the port of --health";
    return "only the backend may use bans: send a token that has the permission backend for *";
  }
  if (x.what == access_to::read_totals)
    return "the token has no permissions: check it with rollcall token --explain";
  return missing_permission_text(rights, x);
}

std::string sender_json(const access_decision& as, std::string_view channel_key) {
  if (as.role == caller_role::backend) return std::string{backend_sender};
  const auto key = as.role == caller_role::service ? channel_key : as.key;
  std::string text = R"({"key":)";
  if (key.empty())
    text += "null";
  else
    append_json_name(text, key);
  return text + (as.role == caller_role::guest ? R"(,"guest":true})" : "}");
}

std::vector<std::string_view> readable_patterns(const grant& rights) {
  if (rights.everything) return {"*"};
  std::vector<std::string_view> patterns;
  for (const auto& [pattern, bits] : rights.topics)
    if (holds_in_any_role(bits, right::read)) patterns.emplace_back(pattern);
  return patterns;
}

bool needs_guest_key(const grant& rights) noexcept {
  const auto is_of_guest = [](const auto& entry) { return (entry.second & as_guest(~0U)) != 0; };
  return !rights.subject
         && (rights.guest || std::ranges::any_of(rights.topics, is_of_guest)
             || std::ranges::any_of(rights.literal_topics, is_of_guest));
}

} // namespace rollcall::gateway

#include "gateway/follow/request.hpp"

#include "gateway/auth/json_web_key.hpp"
#include "gateway/auth/missing_permission.hpp"
#include "gateway/follow/events.hpp"

#include <utility>
#include <vector>

namespace rollcall::gateway {

bool followed_topics::exclude(const std::string& topic) {
  if (!includes(topic)) return true;
  if (!is_prefix) return false;
  excluded.insert(topic);
  return event_id().size() <= max_event_id_bytes;
}

bool followed_topics::set_banned(std::set<std::string> topics) {
  if (topics.contains("") || (!is_prefix && topics.contains(text))) return false;
  std::erase_if(topics, [this](const std::string& x) { return !includes(x); });
  banned = std::move(topics);
  return true;
}

std::string followed_topics::event_id() const {
  std::string id{removed_event_id};
  for (const auto& topic : excluded) id.append(".").append(encode_base64url(topic));
  return id;
}

bool followed_topics::resume(std::string_view id) {
  if (!id.starts_with(removed_event_id)) return true;
  if (id == removed_event_id || id.size() > max_event_id_bytes) return false;
  for (auto dot = id.find('.'); is_prefix && dot != id.npos; dot = id.find('.')) {
    id.remove_prefix(dot + 1);
    if (const auto topic = decode_base64(id.substr(0, id.find('.')))) excluded.insert(*topic);
  }
  return true;
}

std::expected<follow_request, http_reply>
read_follow_request(const url& target, const grant& rights, std::string address) {
  std::vector<followed_topics> named;
  for (const auto& [name, value] : target.query)
    if (name == "topic" || name == "prefix") named.push_back({value, name == "prefix"});
  if (named.size() != 1)
    return std::unexpected{
        error_reply(400, "bad_request",
                    "a stream must have exactly one topic or one prefix: use ?topic=room:1, "
                    "?prefix=room: or, for all topics, ?prefix=")};
  auto& topics = named.front();
  const auto max_bytes = limits{}.max_topic_bytes;
  if (topics.text.size() > max_bytes || (topics.text.empty() && !topics.is_prefix))
    return std::unexpected{
        error_reply(400, "bad_topic",
                    "the topic or prefix must have 1 to " + std::to_string(max_bytes) + " bytes")};
  // Permissions are written as "room:*". As a prefix that would match nothing, and never say so.
  if (topics.is_prefix && topics.text.ends_with('*'))
    return std::unexpected{
        error_reply(400, "bad_topic", "a prefix is not a pattern: remove the * at its end")};
  const access_request wanted{access_to::read, topics.text, {}, topics.is_prefix};
  if (auto denied = missing_permission(rights, wanted)) return std::unexpected{*std::move(denied)};
  const auto role = decide(rights, wanted).role;
  const bool backend = role == caller_role::backend || role == caller_role::service;
  return follow_request{std::move(topics), user_of(rights), std::move(address),
                        rights.expires,    backend,         rights.hidden.name.has_value()};
}

} // namespace rollcall::gateway

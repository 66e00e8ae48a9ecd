#include "gateway/api/rest_bans.hpp"

#include "common/duration.hpp"
#include "gateway/api/rest_events.hpp"
#include "gateway/auth/json_web_key.hpp"
#include "gateway/rooms/presence_json.hpp"
#include "json/names.hpp"

#include <algorithm>

namespace rollcall::gateway {

namespace {

constexpr const char* ban_ttl_form = R"(ttl must be a duration from 100ms to 24h, such as "1h")";
constexpr std::string_view ban_path = "/api/topics/TOPIC/bans/KEY";

void change_ban(core& c, const api_request& r, std::optional<millis> ttl, const respond& to) {
  const auto topic = r.parameters.size() == 2 ? std::optional{r.parameters[0]} : std::nullopt;
  const auto& key = r.parameters.back();
  if (const auto wrong = check_ban(c, topic, key, ttl)) {
    const std::string code = wrong.code == errc::bad_option ? "bad_ttl" : to_string(wrong.code);
    if (wrong.code == errc::limit_reached) return to(error_reply(429, code, wrong.message));
    return to(error_reply(wrong.code == errc::too_large ? 413 : 400, code, wrong.message));
  }
  const auto warning = ttl ? warn_of_missing_prefix(c, topic) : std::string{};
  const auto* what = ttl ? "ban" : "end of the ban";
  c.banning.submit(topic.value_or(""), key, ttl.value_or(millis{0}),
                   [to, what, warning](const auto& nodes, bool is_unsaved) {
                     to(confirmation_reply(what, nodes, is_unsaved, warning));
                   });
}

/// Returns nothing if the text is neither empty nor the field `next` of a page.
std::optional<ban_list::name> read_ban_cursor(std::string_view text) {
  if (text.empty()) return ban_list::name{};
  const auto dot = text.find('.');
  if (dot == std::string_view::npos) return std::nullopt;
  const auto key = decode_base64(text.substr(0, dot)), topic = decode_base64(text.substr(dot + 1));
  return key && topic ? std::optional{ban_list::name{*key, *topic}} : std::nullopt;
}

} // namespace

problem check_ban(const core& c, const std::optional<std::string>& topic, const std::string& key,
                  std::optional<millis> ttl) {
  if (auto wrong = check_names(topic, key)) return wrong;
  if (ttl && (*ttl < ban_list::min_ttl || *ttl > ban_list::max_ttl))
    return {errc::bad_option, ban_ttl_form};
  if (ttl && topic && looks_like_pattern(c.tracker, *topic))
    return {errc::bad_topic, "a * is not a wildcard in a ban, and nobody is in a topic of that "
                             "name: ban the user from each topic, or from all topics"};
  if (!relay::fits(spell_name(topic.value_or("")), spell_name(key), c.env.peers().max_bytes()))
    return {errc::too_large, "the key and the topic must fit into max_dispatch_bytes: raise it"};
  if (!ttl) return {};
  auto why = c.banning.lack_of_room(topic.value_or(""), key);
  return why.empty() ? problem{} : problem{errc::limit_reached, std::move(why)};
}

std::string warn_of_missing_prefix(core& c, const std::optional<std::string>& topic) {
  if (!topic || c.tracker.count(*topic) != 0 || c.tracker.count("realtime:" + *topic) == 0)
    return {};
  std::string text = "a ban names an empty topic, but a channel of supabase-js has that name: to "
                     "ban a user from that channel, name the topic realtime:NAME";
  c.warn_once(text);
  return text;
}

void put_ban(core& c, const api_request& r, const respond& to) {
  boost::json::object body;
  if (const auto wrong = reject_unknown(r, ban_path, {.fields = {"ttl"}}, &body)) return to(*wrong);
  const auto* text = body.if_contains("ttl");
  const auto ttl = text != nullptr && text->is_string()
                       ? parse_duration(text->get_string().subview())
                       : std::nullopt;
  if (!ttl) return to(error_reply(400, "bad_ttl", ban_ttl_form));
  change_ban(c, r, ttl, to);
}

void delete_ban(core& c, const api_request& r, const respond& to) {
  if (const auto wrong = reject_unknown(r, ban_path)) return to(*wrong);
  change_ban(c, r, std::nullopt, to);
}

void list_bans(core& c, const api_request& r, const respond& to) {
  if (const auto wrong = reject_unknown(r, ban_path, {.parameters = {"after", "limit"}}))
    return to(*wrong);
  const auto limit = limit_of(r.target);
  if (!limit) return to(bad_limit());
  const auto after = read_ban_cursor(r.target.parameter("after"));
  if (!after)
    return to(error_reply(400, "bad_request", "after must be the field next of an earlier page"));
  const auto page = c.bans.in_force(*after, *limit + 1, c.env.wall_time());
  json_writer out;
  out.open('{').key("bans").open('[');
  std::size_t count = 0;
  while (count < std::min(*limit, page.size()) && out.text().size() < most_page_bytes) {
    const auto& x = page[count++];
    out.open('{').member("key", x.key).key("topic");
    x.topic.empty() ? out.raw("null") : out.value(x.topic);
    out.member("expires", x.until.count()).close('}');
  }
  out.close(']').key("next");
  if (count < page.size())
    out.value(encode_base64url(page[count - 1].key) + "."
              + encode_base64url(page[count - 1].topic));
  else
    out.raw("null");
  to({200, out.close('}').take()});
}

} // namespace rollcall::gateway

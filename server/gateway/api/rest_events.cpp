#include "gateway/api/rest_events.hpp"

#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "gateway/auth/authorizer.hpp"
#include "gateway/basics/json_parts.hpp"
#include "gateway/channels/frame.hpp"
#include "gateway/channels/realtime.hpp"
#include "gateway/events/backend.hpp"
#include "gateway/events/backend_queue.hpp"
#include "json/ignored_member.hpp"
#include "json/names.hpp"
#include "json/read.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <variant>
#include <vector>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

constexpr std::string_view removal_path = "/api/topics/TOPIC/connections/KEY";

http_reply problem_reply(const problem& why) {
  return error_reply(why.code == errc::too_large ? 413 : 400, to_string(why.code), why.message);
}

http_reply accepted_reply(const std::string& warning) {
  json_writer out;
  out.open('{');
  if (!warning.empty()) out.member("warning", warning);
  return {202, out.close('}').take()};
}

relay::confirmation confirmation_response(const respond& to, const char* what) {
  return [to, what](const auto& unconfirmed) { to(confirmation_reply(what, unconfirmed)); };
}

/// The events of a request, and the response for the time when they are published.
struct publication {
  publication(http_reply error) : reply(std::move(error)) {} // NOLINT(*-explicit-*)
  publication(std::vector<posted_event> x, const std::string& warning)
      : events(std::move(x)), reply(accepted_reply(warning)) {}

  std::vector<posted_event> events;
  http_reply reply;
};

void publish(core& c, const grant& rights, publication x, const respond& to) {
  if (x.events.empty()) return to(std::move(x.reply));
  const bool is_user = decide(rights, {access_to::broadcast}).role == caller_role::user;
  auto& queue = is_user ? *c.user_events : *c.http_events;
  if (queue.rejects()) return to(error_reply(429, "overloaded", backend_queue::full_text));
  if (x.events.size() > pending_events::max_per_topic && c.access.asks_events(rights))
    return to(error_reply(413, "too_large", "a batch must have at most 64 messages"));
  batch_sender sender;
  if (rights.subject && !is_backend(rights)) sender = {*rights.subject, to};
  const auto decided = [&queue, to, sender, reply = std::move(x.reply)](
                           std::vector<backend_event> passed, std::optional<http_reply> error) {
    if (passed.empty()) return to(std::move(error).value_or(reply));
    queue.publish(std::move(passed), [to, reply] { to(reply); }, sender);
  };
  c.access.check_events(rights, std::move(x.events), decided);
}

/// Returns the text of a member, or nothing if it is no text.
std::string text_of(const json::object& from, json::string_view name) {
  const auto* x = from.if_contains(name);
  return x != nullptr && x->is_string()
             ? std::string{x->get_string().data(), x->get_string().size()}
             : std::string{};
}

using event_or_error = std::expected<posted_event, http_reply>;

/// Reads an event with the sender of the request, who may be a user and not the backend.
event_or_error read_posted(core& c, const api_request& r, const std::string& topic,
                           const std::string& event, std::string_view payload) {
  const auto as = decide(r.rights, {access_to::broadcast, topic});
  auto x = read_event(c.options, topic, event, payload, c.env.peers().max_bytes(), sender_json(as));
  if (!x) return std::unexpected{problem_reply(x.error())};
  if (as.role != caller_role::backend) {
    if (is_gateway_event(topic, event, false))
      return std::unexpected{error_reply(400, "bad_option", gateway_event_text)};
    if (const auto why = check_event(c.options, topic, event, payload, false))
      return std::unexpected{why->unauthorized ? error_reply(403, "unauthorized", why->message)
                                               : error_reply(400, "bad_frame", why->message)};
    if (const auto honest = without_sender(payload))
      return read_posted(c, r, topic, event, *honest);
  }
  posted_event result{std::move(*x)};
  if (!c.access.asks_events(r.rights)) return result;
  auto read = payload_as_meta(payload);
  if (const auto* why = std::get_if<std::string>(&read))
    return std::unexpected{error_reply(400, "bad_frame", *why)};
  result.name = event;
  result.payload = std::get<meta>(std::move(read));
  if (result.payload.valid()) return result;
  return std::unexpected{
      problem_reply({result.payload.why(), std::string{describe(result.payload.why())}})};
}

struct realtime_message {
  std::string channel, event;
  std::string_view payload;
  bool is_private = false, persist = false;
};

/// A channel may have such a name, so the event is still sent.
std::string prefix_warning(core& c, const std::vector<posted_event>& events) {
  const auto has_two = [](const posted_event& x) {
    return x.encoded.topic.starts_with("realtime:realtime:");
  };
  if (std::ranges::none_of(events, has_two)) return {};
  std::string text = "/api/broadcast adds the prefix realtime: to a topic, so an event went to "
                     "realtime:realtime:NAME: name the channel without that prefix";
  c.warn_once(text);
  return text;
}

/// Reads an event as realtime-js wants to get it.
event_or_error read_realtime(core& c, const api_request& r, const realtime_message& x) {
  const auto topic = "realtime:" + x.channel;
  if (x.persist) return std::unexpected{error_reply(400, "unsupported", nothing_is_stored)};
  if (x.is_private)
    if (const auto why = why_not_private(c.options, c.callers.rules(), topic); !why.empty())
      return std::unexpected{error_reply(403, "unauthorized", why)};
  std::string whole = R"({"type":"broadcast","event":)";
  append_json_string(whole, x.event);
  whole.append(R"(,"payload":)").append(x.payload.empty() ? "{}" : x.payload).append("}");
  return read_posted(c, r, topic, "broadcast", whole);
}

publication read_publication(core& c, const api_request& r, const std::string& topic) {
  const auto read = read_json(r.body, max_frame_depth);
  if (!read)
    return error_reply(400, "bad_json", "the request body must be a JSON object: " + read.error());
  const auto* body = read->if_object();
  if (body == nullptr)
    return error_reply(400, "bad_json", R"(the request body must be {"event","payload"})");
  const auto payload = member_text(r.body, "\"payload\"");
  const auto x =
      read_posted(c, r, topic, text_of(*body, "event"), payload.empty() ? "{}" : payload);
  if (!x) return x.error();
  static constexpr std::string_view known[] = {"event", "payload"};
  return {{*x}, ignored_member(*body, known)};
}

/// Returns null if the body is missing or has another form.
const json::array* batch_messages(const std::expected<json::value, std::string>& body) {
  const auto* fields = body ? body->if_object() : nullptr;
  const auto* list = fields == nullptr ? nullptr : fields->if_contains("messages");
  return list == nullptr ? nullptr : list->if_array();
}

publication read_realtime_batch(core& c, const api_request& r) {
  const auto read = read_json(r.body, max_frame_depth);
  const auto* list = batch_messages(read);
  if (list == nullptr)
    return error_reply(400, "bad_json",
                       R"(the request body must be {"messages":[{"topic","event","payload"}]})");
  // All or none: first they are read.
  std::vector<std::string_view> texts;
  each_part(member_text(r.body, "\"messages\""),
            [&](std::string_view one) { texts.push_back(one); });
  std::vector<posted_event> events;
  const auto& messages = *list;
  if (texts.size() < messages.size())
    return error_reply(400, "bad_json", R"(the field name "messages" must not contain escapes)");
  for (std::size_t i = 0; i < messages.size(); ++i) {
    const auto* one = messages[i].if_object();
    if (one == nullptr) return error_reply(400, "bad_json", "each message must be an object");
    auto x = read_realtime(c, r,
                           {text_of(*one, "topic"), text_of(*one, "event"),
                            member_text(texts[i], "\"payload\""), asks_for(messages[i], "private"),
                            asks_for(messages[i], "persist")});
    if (!x) return x.error();
    events.push_back(std::move(*x));
  }
  const auto warning = prefix_warning(c, events);
  return {std::move(events), warning};
}

publication read_realtime_single(core& c, const api_request& r, const std::string& name,
                                 const std::string& event) {
  // The body becomes a part of a larger text, so it must be one value by itself.
  const auto body = read_json(r.body.empty() ? "{}" : r.body, max_frame_depth);
  if (!body) return error_reply(400, "bad_frame", "the payload is not JSON: " + body.error());
  const auto is_on = [&](std::string_view parameter) {
    const auto value = r.target.parameter(parameter);
    return !value.empty() && value != "false";
  };
  const auto x = read_realtime(
      c, r, {name, event, r.body, is_on("private"), is_on("persist") || is_on("persist[ttl]")});
  if (!x) return x.error();
  return {{*x}, prefix_warning(c, {*x})};
}

} // namespace

std::vector<named_topic> topics_in_batch(const api_request& r) {
  // This spares the backend a second parse of its body.
  if (is_backend(r.rights) && decide(r.rights, {access_to::broadcast, "realtime:", {}, true}))
    return {{"realtime:", true}};
  std::vector<named_topic> all;
  const auto read = read_json(r.body, max_frame_depth);
  if (const auto* messages = batch_messages(read))
    for (const auto& x : *messages)
      if (x.is_object()) all.push_back({"realtime:" + text_of(x.get_object(), "topic")});
  return all;
}

void send_event(core& c, const api_request& r, const respond& to) {
  publish(c, r.rights, read_publication(c, r, r.parameters[0]), to);
}

void send_realtime_events(core& c, const api_request& r, const respond& to) {
  publish(c, r.rights, read_realtime_batch(c, r), to);
}

void send_realtime_event(core& c, const api_request& r, const respond& to) {
  publish(c, r.rights, read_realtime_single(c, r, r.parameters[0], r.parameters[1]), to);
}

std::optional<http_reply> reject_unknown(const api_request& r, std::string_view example,
                                         const known_names& known, json::object* body) {
  const auto unknown = [example](std::string_view kind, std::string_view name) {
    constexpr std::size_t max_shown_bytes = 64;
    return error_reply(400, "bad_request",
                       fmt::format("this route has no {} \"{}\": remove it, and name what you mean "
                                   "only in the path, as in {}",
                                   kind, truncate_utf8(spell_name(name), max_shown_bytes),
                                   example));
  };
  for (const auto& [name, value] : r.target.query)
    if (name != "token" && name != "apikey" && std::ranges::count(known.parameters, name) == 0)
      return unknown("parameter", name);
  auto value = read_json(r.body.empty() ? "{}" : r.body, max_frame_depth);
  if (!value || !value->is_object())
    return error_reply(400, "bad_json", "the request body must be a JSON object");
  for (const auto& field : value->get_object())
    if (const std::string_view name{field.key()}; std::ranges::count(known.fields, name) == 0)
      return unknown("field", name);
  if (body != nullptr) *body = std::move(value->get_object());
  return std::nullopt;
}

http_reply confirmation_reply(const char* what, const std::vector<std::string>& unconfirmed,
                              bool is_unsaved, std::string_view warning) {
  json_writer out;
  out.open('{');
  if (is_unsaved) out.member("unsaved", true);
  if (!unconfirmed.empty()) {
    out.key("unconfirmed").open('[');
    for (const auto& node : unconfirmed) out.value(node);
    out.close(']').member("warning",
                          std::string{"the gateways of these nodes have not confirmed the "} + what
                              + ": if they are still running, repeat the request");
  } else if (!warning.empty()) {
    out.member("warning", warning);
  }
  return {202, out.close('}').take()};
}

problem check_names(const std::optional<std::string>& topic, const std::string& key) {
  const auto fits = [](const std::string& text, std::size_t max_bytes) {
    return !text.empty() && names_spelled_as(text).back().size() <= max_bytes;
  };
  if (topic && !fits(*topic, limits{}.max_topic_bytes))
    return {errc::bad_topic, "the topic must be 1 to 1024 bytes long"};
  if (!fits(key, limits{}.max_key_bytes))
    return {errc::bad_key, "the key must be 1 to 1024 bytes long"};
  return {};
}

void expel_spelled(core& c, const std::string& topic, const std::string& key, const grant& rights,
                   const relay::confirmation& done) {
  std::vector<msg::removal> all;
  for (const auto& one_topic : names_spelled_as(topic))
    for (const auto& one_key : names_spelled_as(key))
      if (one_topic.size() <= limits{}.max_topic_bytes && one_key.size() <= limits{}.max_key_bytes
          && ((one_topic == topic && one_key == key)
              || decide(rights, {access_to::disconnect, one_topic, one_key})))
        all.push_back({one_topic, one_key});
  if (all.empty() && done) done({}); // The names that the grant allows cannot exist.
  for (const auto& x : all) {
    // The relay keeps the order, so the last confirmation covers the others.
    const auto to = &x == &all.back() ? done : nullptr;
    x.topic.empty() ? c.disconnect_key(x.key, to) : c.remove_key(x.topic, x.key, to);
  }
}

void end_connections(core& c, const api_request& r, const respond& to) {
  const auto& key = r.parameters[0];
  if (const auto wrong = reject_unknown(r, removal_path)) return to(*wrong);
  if (const auto wrong = check_names(std::nullopt, key)) return to(problem_reply(wrong));
  expel_spelled(c, {}, key, r.rights, confirmation_response(to, "disconnect"));
}

bool looks_like_pattern(const tracker& t, std::string_view topic) {
  return topic.ends_with('*') && t.count(topic) == 0;
}

void remove_from_topic(core& c, const api_request& r, const respond& to) {
  const auto &topic = r.parameters[0], &key = r.parameters[1];
  if (const auto wrong = reject_unknown(r, removal_path)) return to(*wrong);
  if (const auto wrong = check_names(topic, key)) return to(problem_reply(wrong));
  if (!looks_like_pattern(c.tracker, topic))
    return expel_spelled(c, topic, key, r.rights, confirmation_response(to, "removal"));
  expel_spelled(c, topic, key, r.rights, nullptr);
  to(error_reply(400, "bad_topic", removal_by_pattern));
}

} // namespace rollcall::gateway

#include "gateway/channels/channel_events.hpp"

#include "base/text.hpp"
#include "gateway/auth/sender.hpp"
#include "gateway/basics/json_parts.hpp"
#include "gateway/channels/replies.hpp"
#include "json/names.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_keys_of_a_page = 1000;

/// Returns true if a broadcast of realtime-js asks to be stored.
bool asks_to_persist(const frame& f) {
  const auto has = [&f](std::string_view x) { return f.payload_text.contains(x); };
  return (has("persist") || has("\\u")) && asks_for(f.parse_payload(), "persist");
}

} // namespace

void channel_events::send(frame& f, channel_dialect dialect, const topic_access& access,
                          const std::string& key, instant now, actions& out) {
  if (!rate_.take(now)) return refuse_rate(out, f, "--update-rate");
  const auto as = access.check(access_to::broadcast);
  if (!as && !is_for_readers(f, dialect)) {
    auto why = access.explain(access_to::broadcast, as.why);
    if (shared_.setup.asks_events)
      why += "; to let only the handler `events` get this event, list it in `reader_events`";
    return refuse(out, f, "unauthorized", refused::what::unauthorized, why);
  }
  if (!trim(f.payload_text).starts_with('{'))
    return refuse(out, f, "bad_payload", refused::what::payload, not_an_object);
  if (!may_send(f, dialect, out)) return;
  if (auto honest = without_sender(f.payload_text)) f.payload_text = *std::move(honest);
  if (shared_.setup.gate != nullptr && !shared_.setup.gate->admits_event(f.topic, f.bytes, usage_))
    return reply(out, f, false,
                 R"({"reason":"overloaded","message":"the event was not sent: send fewer"})");
  if (!shared_.setup.asks_events) {
    out.push_back(make_event(f, as, key));
    return reply(out, f, true, "{}");
  }
  if (shared_.events.is_full(f.topic))
    return refuse(out, f, "limit_reached", refused::what::rate,
                  "too many events are waiting for a reply");
  auto read = payload_as_meta(f.payload_text);
  if (const auto* why = std::get_if<std::string>(&read))
    return refuse(out, f, "bad_payload", refused::what::payload, *why);
  if (const auto& payload = std::get<meta>(read); !payload.valid())
    return refuse_meta(out, f, payload);
  const auto number = ++shared_.last_question;
  std::optional<broadcast> if_passed;
  if (as) {
    if_passed = make_event(f, as, key);
    if_passed->sender_keys = shared_.who.keys_with(key);
  }
  shared_.events.add(f.topic, {number, f.join_ref, std::move(f.ref), std::move(if_passed)});
  request what{f.topic, std::move(f.event), std::get<meta>(std::move(read)), key,
               shared_.who.rights().claims};
  out.push_back(ask_application{id_, number, std::move(what), access.describe(),
                                shared_.setup.answer_timeout});
}

bool channel_events::is_for_readers(const frame& f, channel_dialect dialect) const {
  const auto* options = shared_.setup.options;
  if (!shared_.setup.asks_events || options == nullptr || options->reader_events.empty())
    return false;
  const auto is_listed = [options](std::string_view name) {
    return std::ranges::any_of(options->reader_events,
                               [name](const std::string& x) { return matches(x, name); });
  };
  if (is_listed(f.event)) return true;
  if (dialect != channel_dialect::realtime || f.event != "broadcast") return false;
  // The name is read as the handler will get it, because parsers disagree about repeated fields.
  const auto read = payload_as_meta(f.payload_text);
  const auto* payload = std::get_if<meta>(&read);
  if (payload == nullptr || !payload->valid()) return false;
  const auto inner_name = payload->view()["event"].as_string();
  return inner_name && is_listed(*inner_name);
}

bool channel_events::may_send(const frame& f, channel_dialect dialect, actions& out) const {
  if (dialect == channel_dialect::realtime && f.event == "broadcast" && asks_to_persist(f)) {
    refuse(out, f, "unsupported", refused::what::payload, nothing_is_stored);
    out.push_back(
        send_text{encode_push("null", "null", f.topic, "system", not_persisted(f.topic))});
    return false;
  }
  if (shared_.setup.options == nullptr) return true;
  const auto why = check_event(*shared_.setup.options, f.topic, f.event, f.payload_text, false);
  if (!why) return true;
  if (why->unauthorized)
    refuse(out, f, "unauthorized", refused::what::unauthorized, why->message);
  else
    refuse(out, f, "bad_payload", refused::what::payload, why->message);
  return false;
}

broadcast channel_events::make_event(const frame& f, const access_decision& as,
                                     const std::string& key) {
  auto tail = encode_tail(f.topic, f.event, f.payload_text);
  if (shared_.setup.options != nullptr && shared_.setup.options->event_sender) {
    if (sender_.empty()) sender_ = sender_json(as, key);
    add_sender(tail, sender_);
  }
  return {id_, f.topic, std::move(tail), echoes_ || shared_.limits.echo_events};
}

void channel_events::list(const frame& f, const topic_access& access, instant now, actions& out) {
  if (!rate_.take(now)) return refuse_rate(out, f, "--update-rate");
  const auto wrong = [&](std::string_view message) {
    refuse(out, f, "bad_payload", refused::what::payload, message);
  };
  if (!access.require(access_to::read, f, out)) return;
  const auto parsed = f.parse_payload();
  const auto* payload = parsed.if_object();
  if (payload == nullptr) return wrong(not_an_object);
  list_page page{f.topic, f.join_ref, f.ref, {}, 100};
  if (const auto* after = payload->if_contains("after"); after != nullptr && !after->is_null()) {
    if (!after->is_string()) return wrong("after must be a string or null");
    page.after = read_spelling(after->get_string().subview());
  }
  if (const auto* limit = payload->if_contains("limit")) {
    if (!limit->is_int64() || limit->get_int64() < 1)
      return wrong("limit must be a positive integer");
    page.limit = std::min(static_cast<std::size_t>(limit->get_int64()), most_keys_of_a_page);
  }
  out.push_back(std::move(page));
}

} // namespace rollcall::gateway

#include "gateway/auth/sender.hpp"

#include "base/text.hpp"
#include "gateway/auth/mistakes.hpp"
#include "gateway/auth/rights.hpp"
#include "gateway/basics/json_parts.hpp"
#include "json/read.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr event_refusal reserved_event{true, "--backend-event reserves this event for the backend: "
                                             "choose another name, or let the backend send it"};

/// The libraries pass each reply on as an event named chan_reply_REF.
constexpr std::string_view gateway_prefixes[] = {"phx_", "presence_", "chan_reply_"};
/// realtime-js 2.15 looks names up in a plain object, and throws at the last two.
constexpr std::string_view realtime_gateway_events[] = {
    "presence", "system",       "postgres_changes", "insert",   "update",
    "delete",   "access_token", "constructor",      "__proto__"};

/// realtime-js cannot join any other topic.
bool is_realtime_topic(std::string_view topic) { return topic.starts_with("realtime:"); }

/// realtime-js compares the names of events in lower case, which turns two other letters into
/// ASCII.
std::string fold_event_name(std::string_view name) {
  constexpr std::string_view kelvin_sign = "\u212A", dotted_capital_i = "\u0130";
  std::string folded;
  while (!name.empty()) {
    char c = name.front();
    std::size_t size = 1;
    if (c >= 'A' && c <= 'Z') {
      c = static_cast<char>(c - 'A' + 'a');
    } else if (name.starts_with(kelvin_sign)) {
      c = 'k';
      size = kelvin_sign.size();
    } else if (name.starts_with(dotted_capital_i)) {
      c = 'i';
      size = dotted_capital_i.size();
    }
    folded += c;
    name.remove_prefix(size);
  }
  return folded;
}

bool is_reserved_event(const gateway_options& options, std::string_view name) {
  if (options.backend_events.empty()) return false;
  const auto folded = fold_event_name(name);
  return std::any_of(options.backend_events.begin(), options.backend_events.end(),
                     [&](const std::string& x) { return matches(fold_event_name(x), folded); });
}

/// Removes the JSON string at the start of `text`, and returns its value.
std::string take_json_string(std::string_view& text) {
  std::size_t end = 1;
  for (; text[end] != '"'; ++end)
    if (text[end] == '\\') ++end;
  const auto literal = text.substr(0, end + 1);
  text.remove_prefix(literal.size());
  if (!literal.contains('\\')) return std::string{literal.substr(1, end - 1)};
  const auto read = read_json(literal, 1);
  return read ? std::string{read->get_string().subview()} : std::string{};
}

/// Returns true if the JSON text is an object with this field.
bool has_json_field(std::string_view value, std::string_view name) {
  bool found = false;
  if (value.starts_with('{') && (value.contains(name) || value.contains('\\')))
    each_part(value, [&](std::string_view part) {
      part = trim(part);
      found = found || (!part.empty() && take_json_string(part) == name);
    });
  return found;
}

/// Returns nothing if the JSON text is no object, or has no sender.
std::optional<std::string> remove_sender(std::string_view object, bool is_inner) {
  if (!object.starts_with('{')) return std::nullopt;
  std::string kept;
  bool has_changed = false;
  each_part(object, [&](std::string_view part) {
    auto rest = trim(part);
    if (rest.empty()) return;
    const auto name = take_json_string(rest);
    const auto inner = name == "payload" && !is_inner
                           ? remove_sender(trim(trim(rest).substr(1)), true) // after the colon
                           : std::nullopt;
    has_changed = has_changed || inner || name == "phx_sender";
    if (name == "phx_sender") return;
    if (!kept.empty()) kept += ',';
    kept += inner ? R"("payload":)" + *inner : std::string{part};
  });
  return has_changed ? std::optional{"{" + kept + "}"} : std::nullopt;
}

} // namespace

std::optional<std::string> without_sender(std::string_view payload) {
  if (!payload.contains("phx_sender") && !payload.contains("\\u")) return std::nullopt;
  return remove_sender(trim(payload), false);
}

bool is_gateway_event(std::string_view topic, std::string_view event, bool from_backend) {
  if (from_backend) return event.starts_with("phx_") || event.starts_with("presence_");
  const auto name = fold_event_name(event);
  return std::ranges::any_of(gateway_prefixes, [&](auto x) { return name.starts_with(x); })
         || (is_realtime_topic(topic)
             && std::ranges::any_of(realtime_gateway_events, [&](auto x) { return name == x; }));
}

void add_sender(std::string& tail, std::string_view sender) {
  tail.erase(tail.rfind('}'));
  if (!trim(tail).ends_with('{')) tail += ',';
  tail.append(R"("phx_sender":)").append(sender).append("}]");
}

std::optional<event_refusal> check_event(const gateway_options& options, std::string_view topic,
                                         std::string_view event, std::string_view payload,
                                         bool from_backend) {
  if (!from_backend && is_reserved_event(options, event)) return reserved_event;
  if (!from_backend && is_realtime_topic(topic) && has_json_field(trim(payload), "ids"))
    return event_refusal{false, "realtime-js takes an event with the field ids for a database "
                                "change: move the field into a nested object"};
  // The events of realtime-js are all named "broadcast", and have their own name in the payload.
  const bool has_inner_name = !from_backend
                              && (!options.backend_events.empty()
                                  || (is_realtime_topic(topic) && trim(payload).starts_with('{')))
                              && fold_event_name(event) == "broadcast";
  if (!options.event_sender && !has_inner_name) return std::nullopt;
  if (!trim(payload).starts_with('{'))
    return event_refusal{false, "the payload must be a JSON object"};
  std::optional<event_refusal> refusal;
  each_part(payload, [&](std::string_view part) {
    part = trim(part);
    if (part.empty()) return;
    const auto name = take_json_string(part);
    auto value = trim(trim(part).substr(1)); // after the colon
    // A callback of realtime-js may look for the sender in the inner payload.
    if (options.event_sender
        && (name == "phx_sender" || (name == "payload" && has_json_field(value, "phx_sender"))))
      refusal = {false, "the gateway sets the field phx_sender: remove it from the payload"};
    if (!has_inner_name || name != "event") return;
    if (!value.starts_with('"') && !value.starts_with("null") && is_realtime_topic(topic))
      refusal = {false, "the field event must be a string, or realtime-js throws an exception"};
    if (value.starts_with('"') && is_reserved_event(options, take_json_string(value)))
      refusal = reserved_event;
  });
  return refusal;
}

std::string_view check_backend_event(std::string_view name) {
  if (const auto why = name_mistake(name); !why.empty()) return why;
  const auto is_plain = [](char c) { return c > ' ' && c < 0x7f && c != ','; };
  if (name.empty() || !std::all_of(name.begin(), name.end(), is_plain))
    return "give one name of ASCII characters, without spaces or commas";
  if (name.substr(0, name.size() - 1).contains('*')) return "a star must be the last character";
  return {};
}

} // namespace rollcall::gateway

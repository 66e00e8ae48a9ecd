// Keeps the events of users from passing for those of the gateway or of the backend
// (`gateway_options::event_sender` and `backend_events`).
//
// Pure.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace rollcall::gateway {

inline constexpr std::string_view backend_sender = R"({"backend":true})";

/// Adds the field `phx_sender` to the payload in a tail (`encode_tail`). Requires that the payload
/// is an object.
void add_sender(std::string& tail, std::string_view sender);

/// Returns a payload without the field `phx_sender`, also in its inner payload; nothing if it has
/// none. Requires that `payload` is valid JSON.
std::optional<std::string> without_sender(std::string_view payload);

/// Returns true if a client library would take an event of this name for a message of the gateway.
/// The backend is kept only from the names that the protocol itself uses.
bool is_gateway_event(std::string_view topic, std::string_view event, bool from_backend);
inline constexpr std::string_view gateway_event_text =
    "the event name is reserved, because clients take it for a message of the gateway: choose "
    "another name";

struct event_refusal {
  bool unauthorized = false; ///< the name is reserved; otherwise the payload is wrong
  std::string_view message;
};

/// Returns why an event must not be sent. It reads the text that listeners would get, because
/// parsers disagree about fields that occur twice. Requires that `payload` is valid JSON.
/// Complexity: at most linear in the payload.
std::optional<event_refusal> check_event(const gateway_options&, std::string_view topic,
                                         std::string_view event, std::string_view payload,
                                         bool from_backend);

/// Returns what is wrong with a name in `backend_events`; empty if nothing.
std::string_view check_backend_event(std::string_view name);

} // namespace rollcall::gateway

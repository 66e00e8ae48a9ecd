// The sender of an event, as the gateway vouches for it, and the events that only the backend may
// send (`gateway_options::event_sender` and `backend_events`).
//
// Pure.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace rollcall::gateway {

inline constexpr std::string_view backend_sender = R"({"backend":true})";

/// Returns the sender of a client's events as JSON text. `channel_key` counts if the grant has no
/// subject, and may be empty.
std::string client_sender(const grant&, std::string_view channel_key);

/// Adds the field `phx_sender` to the payload in a tail (`encode_tail`). Requires that the payload
/// is an object.
void add_sender(std::string& tail, std::string_view sender);

struct event_refusal {
  bool unauthorized = false; ///< the name is reserved; otherwise the payload is wrong
  std::string_view message;
};

/// Returns why an event must not be sent. It reads the text that listeners would get, because
/// parsers disagree about fields that occur twice. Requires that `payload` is valid JSON.
/// Complexity: linear in the payload, and constant if neither option is set.
std::optional<event_refusal> check_event(const gateway_options&, std::string_view event,
                                         std::string_view payload, bool from_backend);

/// Returns what is wrong with a name in `backend_events`; empty if nothing.
std::string_view check_backend_event(std::string_view name);

} // namespace rollcall::gateway

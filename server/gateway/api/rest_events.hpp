// The handlers of requests by which the backend tells clients something. routes.cpp has their
// paths.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/api/rest.hpp"

#include <boost/json/object.hpp>

namespace rollcall::gateway {

/// The body is `{"event","payload"}`. Responds when the event is published.
void send_event(core&, const api_request&, const respond&);
/// Responds when all gateways have confirmed the disconnect, or names those that have not.
void end_connections(core&, const api_request&, const respond&);
/// Removes a key from one topic, and responds in the same way.
void remove_from_topic(core&, const api_request&, const respond&);
/// For realtime-js. The body is `{"messages":[{"topic","event","payload"}]}`.
void send_realtime_events(core&, const api_request&, const respond&);
/// For realtime-js. The body is the payload.
void send_realtime_event(core&, const api_request&, const respond&);

/// Returns the topics of the messages for `send_realtime_events`.
std::vector<named_topic> topics_in_batch(const api_request&);

/// The parameters and the fields of the body that a route takes, beside those for a token.
struct known_names {
  std::initializer_list<std::string_view> parameters{}, fields{};
};
/// Returns the response to an unknown parameter or field. If it were ignored, a request that is
/// meant for one topic could apply to all. `example` is a path that the response shows. `body`, if
/// given, gets the fields.
std::optional<http_reply> reject_unknown(const api_request&, std::string_view example,
                                         const known_names& = {},
                                         boost::json::object* body = nullptr);
/// Returns the response that names the nodes which have not confirmed `what`.
http_reply confirmation_reply(const char* what, const std::vector<std::string>& unconfirmed,
                              bool is_unsaved = false, std::string_view warning = {});
/// Checks the names in a removal or a ban, which may be spellings (json/names.hpp).
/// Errors: bad_topic, bad_key. Thread-safety: any thread.
problem check_names(const std::optional<std::string>& topic, const std::string& key);
/// Removes a key from a topic, or with an empty topic disconnects it. If the names spell bytes, it
/// does the same for those, as far as the grant allows it.
void expel_spelled(core&, const std::string& topic, const std::string& key, const grant&,
                   const relay::confirmation&);

/// Permissions are written as "room:*", but a removal takes its topic literally. Returns true if
/// the caller has evidently expected otherwise. The removal must still be carried out, because a
/// topic of that name may have listeners.
bool looks_like_pattern(const tracker&, std::string_view topic);
inline constexpr const char* removal_by_pattern =
    "a * is not a wildcard in a removal, and nobody is in a topic of that name: remove the user "
    "from each topic, or disconnect the user";

} // namespace rollcall::gateway

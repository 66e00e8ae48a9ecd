// What the application behind a gateway tells browsers, on all gateways: events, and that a user is
// disconnected or removed from a topic. HTTP, JSON Lines and C++ all come here.
//
// Thread-safety: gateway's thread only, except `read_event`, which is pure.
#pragma once

#include "gateway/auth/sender.hpp"
#include "gateway/peers/relay.hpp"
#include "rollcall/options.hpp"

#include <string>
#include <string_view>
#include <variant>

namespace rollcall::gateway {

struct backend_event {
  std::string topic;
  std::string tail; ///< `encode_tail`
};

/// Checks the parts of an event, and adds its sender if the options want that. `payload` and
/// `sender`: JSON text. `most`: bytes that one message between gateways may have.
/// Errors: bad_topic, bad_option (the name), bad_frame (the payload), too_large.
std::variant<backend_event, problem> read_event(const gateway_options&, const std::string& topic,
                                                const std::string& event, std::string_view payload,
                                                std::size_t most,
                                                std::string_view sender = backend_sender);

/// Sends to all listeners of the topic, on all gateways, now. `backend_queue` waits for room first.
void broadcast_event(engine&, const backend_event&);
/// Sends the event of a client to all listeners but `except`, which may be null.
void broadcast_client_event(engine&, const std::string& topic, const std::string& tail,
                            const session* except);
/// Ends the connections of all clients that use the key, with their presences.
/// `done`, if given, gets the nodes that have not confirmed it; they are logged in any case.
void disconnect_key(engine&, const std::string& key, relay::confirmation done = nullptr);
/// The same, here only.
void disconnect_here(engine&, const std::string& key);
/// Ends the channels of one topic in which clients use the key, with their presences. `done` is as
/// for `disconnect_key`.
void remove_key(engine&, const std::string& topic, const std::string& key,
                relay::confirmation done = nullptr);
/// The same, here only.
void remove_here(engine&, const std::string& topic, const std::string& key);

} // namespace rollcall::gateway

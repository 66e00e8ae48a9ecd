// Disconnects a user, or removes a user from one topic, on all gateways.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/engine/engine.hpp"
#include "gateway/peers/relay.hpp"

#include <string>

namespace rollcall::gateway {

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

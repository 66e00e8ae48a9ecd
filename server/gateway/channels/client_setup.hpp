// How the state machine of a client is connected to its gateway.
#pragma once

#include "gateway/auth/rights.hpp"
#include "gateway/channels/frame.hpp"
#include "gateway/load/event_gate.hpp"

#include <functional>
#include <optional>
#include <string>

namespace rollcall::gateway {

class access_rules;

/// What differs between clients beside their rights.
struct client_setup {
  serializer form = serializer::v2;
  /// Returns the rights of a token that comes later, or why it is refused. Empty: tokens change
  /// nothing.
  std::function<admission(const std::string& token)> check{};
  bool asks_joins = false, asks_events = false; ///< the application decides
  millis answer_timeout{10'000};                ///< for each of its decisions
  event_gate* gate = nullptr;                   ///< null: every event is admitted
  /// For senders, claims in metas and private channels. Both or none; they outlive the client.
  const gateway_options* options = nullptr;
  const access_rules* rules = nullptr;
  /// Returns true if a join must be closed for good. Empty: none is.
  std::function<bool(const std::string& topic, const std::string& key)> is_removed{};
  bool lacks_token = false; ///< the client may join nothing until it has shown a valid token
  /// Returns when the bans of a key end. It is asked for each key of the client at each join, and
  /// at each new token. Empty: nobody is banned.
  std::function<std::optional<millis>(const std::string& topic, const std::string& key)> ban_end{};
};

} // namespace rollcall::gateway

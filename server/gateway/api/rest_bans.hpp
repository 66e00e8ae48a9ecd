// The handlers of the requests for bans. routes.cpp has their paths.
//
// Thread-safety: the gateway's thread only, except `check_ban`.
#pragma once

#include "gateway/api/rest.hpp"

#include <optional>
#include <string>

namespace rollcall::gateway {

/// The body is `{"ttl"}`. Responds when the ban is saved and all gateways have confirmed it, or
/// says what is missing.
void put_ban(core&, const api_request&, const respond&);
/// Responds in the same way.
void delete_ban(core&, const api_request&, const respond&);
void list_bans(core&, const api_request&, const respond&);

/// Returns what is wrong with a ban. Without a `ttl`, the ban is to be lifted.
/// Errors: bad_topic, bad_key, bad_option (the ttl), too_large, limit_reached.
problem check_ban(const core&, const std::optional<std::string>& topic, const std::string& key,
                  std::optional<millis> ttl);
/// Logs and returns a warning if a ban seems to be meant for the topic with the prefix `realtime:`.
/// Thread-safety: the gateway's thread only.
std::string warn_of_missing_prefix(core&, const std::optional<std::string>& topic);

} // namespace rollcall::gateway

// Asks the application for the profiles of keys, such as names and avatars.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::gateway {

/// Calls `then` once, later: with the profiles, or with none if they do not come within
/// `fetch_timeout`. In that case `late` gets them when they come, or nothing if the application has
/// thrown or stays silent for a minute. Requires that the options have `fetch`.
void fetch(context&, const std::vector<std::string>& keys, std::function<void(profiles)> then,
           std::function<void(std::optional<profiles>)> late = nullptr);

} // namespace rollcall::gateway

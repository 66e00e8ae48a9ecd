// Asks the application for the profiles of keys, such as names and avatars.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"

#include <functional>
#include <string>
#include <vector>

namespace rollcall::gateway {

/// Calls `then` once, later: with the profiles, or with null if the handler throws or they do not
/// come within `fetch_timeout`. In that case `late` gets them whenever they come; it may be
/// destroyed in any thread. Requires that the options have `fetch`.
void fetch(context&, const std::vector<std::string>& keys,
           std::function<void(const profiles*)> then,
           std::function<void(const profiles&)> late = nullptr);

} // namespace rollcall::gateway

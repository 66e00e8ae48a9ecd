// Asks the application for what browsers get of keys beside their metas.
//
// Thread-safety: gateway's thread only.
#pragma once

#include "gateway/core.hpp"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::gateway {

/// Calls `then` once, later: with the answer, or with nothing if none comes within `fetch_timeout`.
/// In that case `late` gets the answer when it comes; nothing if the application has thrown, or is
/// silent for a minute. Requires that the options have `fetch`.
void fetch(core&, std::vector<std::string> keys, std::function<void(profiles)> then,
           std::function<void(std::optional<profiles>)> late = nullptr);

} // namespace rollcall::gateway

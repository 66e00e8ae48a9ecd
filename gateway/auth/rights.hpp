// The rights of a client, and the key that it may use.
//
// Pure. The claims of a JWT become a `grant`. Without tokens everything is allowed.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <string>
#include <string_view>
#include <variant>

namespace rollcall::gateway {

bool matches(std::string_view pattern, std::string_view topic) noexcept;

/// Returns what a client is told that lacks this permission.
std::string missing_permission_text(right);

/// Reads the claims `sub`, `exp`, `nbf` and `topics`, and keeps all for handlers. `claims`: the payload of the token, as JSON
/// text. Returns what is wrong if a claim has another form than docs/gateway.md describes.
std::variant<grant, std::string> read_claims(std::string_view claims);

} // namespace rollcall::gateway

// The response to a request whose token lacks a permission.
#pragma once

#include "gateway/auth/authorizer.hpp"
#include "gateway/basics/http_reply.hpp"

#include <optional>

namespace rollcall::gateway {

/// Asks the authorizer. Returns nothing if it allows the request.
inline std::optional<http_reply> missing_permission(const grant& rights, const access_request& x) {
  const auto why = decide(rights, x).why;
  if (why == denial::none) return std::nullopt;
  return error_reply(why == denial::guests_only_read ? 401 : 403, "unauthorized",
                     denial_text(rights, x, why));
}

} // namespace rollcall::gateway

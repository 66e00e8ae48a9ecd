// The response to a request whose token lacks a permission.
#pragma once

#include "gateway/auth/rights.hpp"
#include "gateway/basics/http_reply.hpp"

#include <string_view>

namespace rollcall::gateway {

inline http_reply missing_permission(const grant& rights, right what, std::string_view topic) {
  return error_reply(403, "unauthorized", missing_permission_text(rights, what, topic));
}

} // namespace rollcall::gateway

// The response to an HTTP request, without the headers that all responses have.
//
// Pure.
#pragma once

#include "json/writer.hpp"

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

namespace rollcall::gateway {

struct http_reply {
  unsigned status = 200;
  std::string body{};
  std::string type = "application/json";
  std::string allow{};   ///< for 405: the allowed methods
  std::string preload{}; ///< the header Link
  /// The header Retry-After. If it is 0, status 429 and 503 get one second.
  std::chrono::seconds retry_after{0};
};
using respond = std::function<void(http_reply)>;

/// `{"error":"…","message":"…"}`
inline http_reply error_reply(unsigned status, std::string_view code, std::string_view message) {
  json_writer out;
  return {status, out.open('{').member("error", code).member("message", message).close('}').take()};
}

} // namespace rollcall::gateway

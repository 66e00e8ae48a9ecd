// The one table of the gateway's HTTP routes. Status 404 and 405, the header `Allow`, and who may
// use a route all follow from it.
#pragma once

#include "gateway/api/rest.hpp"
#include "gateway/auth/authorizer.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// All but `request` take over the connection.
enum class route_kind : std::uint8_t { request, web_socket, long_poll, stream };

struct route { // NOLINT(clang-analyzer-optin.performance.Padding): in the order of table rows
  std::string_view method; ///< "GET" includes HEAD if there is a handler
  /// A segment in braces matches any text, and becomes a parameter. The authorizer gets {topic} or
  /// {channel}, and {key}. A route that names no topic needs its permission for all topics.
  std::string_view path;
  access_to action;
  void (*handler)(core&, const api_request&, const respond&); ///< null unless it is a `request`
  /// Returns the topics if they are not in the path. The handler must use no others.
  std::vector<named_topic> (*topics)(const api_request&) = nullptr;
  route_kind kind = route_kind::request;
};

struct route_match {
  const route* of_path = nullptr; ///< some route with this path; null: 404
  bool method_allowed = false;    ///< true: `of_path` is the route for the method
  std::string allow;              ///< the methods of the path
  std::vector<std::string> parameters;
};

route_match find_route(std::string_view method, std::vector<std::string> path);

/// Such a route does not pass the gate, and is served even if the gateway is full.
constexpr bool is_for_monitoring(const route& x) noexcept {
  return x.action == access_to::monitor || x.action == access_to::scrape;
}

/// Returns what the route is for `request_gate`.
constexpr gated_request::kind gate_kind_of(const route& x) noexcept {
  if (x.action == access_to::connect) return gated_request::kind::session;
  return x.method == "GET" ? gated_request::kind::read : gated_request::kind::write;
}

/// Returns true if a starting gateway needs the bans to serve that caller. A renewal must not wait,
/// or its lease could expire. The gateway that has the lease ends it at a ban.
bool depends_on_bans(const route&, const grant&);

/// Asks the authorizer for the route's action. Returns the response if it is denied.
std::optional<http_reply> check_route(const route&, const api_request&);
/// Asks the bans and `joins` for the topics that the request names. Then it calls `serve` or
/// `reject`, possibly before it returns. The body must stay valid until then. Handlers that find
/// their topics themselves ask `core::access` for those.
void admit_route(core&, const route&, const api_request&,
                 const std::function<void(const api_request&)>& serve, const respond& reject);

} // namespace rollcall::gateway

// The one table of the gateway's HTTP routes. Status 404 and 405, the header `Allow`, and who may
// use a route all follow from it.
#pragma once

#include "gateway/api/rest.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// What a request needs. A route without a topic in its path checks the topics that it returns.
enum class route_access : std::uint8_t {
  monitoring, ///< nothing; it is served even when the gateway is full
  web_socket, ///< the connection authenticates it
  long_poll,  ///< the connection authenticates it
  stream,     ///< as `token`; the response is a stream, which takes over the connection
  token,      ///< a valid token, if tokens are required
  read,       ///< a token with this right for the topic that is the first parameter
  track,
  broadcast,
};

struct route {
  std::string_view method; ///< "GET" includes HEAD if there is a handler
  std::string_view path;   ///< a segment "*" matches any text, and becomes a parameter
  route_access access;
  void (*handler)(core&, const api_request&, const respond&); ///< null for sockets and streams
};

struct route_match {
  const route* of_path = nullptr; ///< some route with this path; null: 404
  bool method_allowed = false;    ///< true: `of_path` is the route for the method
  std::string allow;              ///< the methods of the path
  std::vector<std::string> parameters;
};

route_match find_route(std::string_view method, std::vector<std::string> path);

/// Checks the permission that the route names, and calls its handler.
void serve_route(core&, const route&, const api_request&, const respond&);

} // namespace rollcall::gateway

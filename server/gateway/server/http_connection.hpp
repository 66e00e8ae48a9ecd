// An HTTP connection, up to the upgrade to a WebSocket.
#pragma once

#include "gateway/net/net_stream.hpp"
#include "gateway/shell/core.hpp"

#include <cstdint>

namespace rollcall::gateway {

enum class clients : std::uint8_t {
  all,
  operators, ///< when the gateway is full: one request for /health, /ready or /metrics
};
/// Serves requests until the connection ends. Keeps itself alive.
void serve_http(core&, net_stream, clients = clients::all);
/// Responds with status 503 to the requests that still wait, because the gateway is about to exit.
void reject_waiting_requests(core&);

} // namespace rollcall::gateway

// A client on a WebSocket.
#pragma once

#include "gateway/net/net_stream.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/shell/core.hpp"

#include <boost/beast/http/message.hpp>
#include <boost/beast/http/string_body.hpp>

#include <string>

namespace rollcall::gateway {

using http_request = beast::http::request<beast::http::string_body>;

/// Completes the upgrade and serves the client until it leaves. Keeps itself alive.
/// `with_protocol`: the client offered the subprotocol "phoenix", which is then selected.
void serve_web_socket(core&, net_stream, http_request, visitor, bool with_protocol);

/// Ends connections that take nothing for the send timeout, or are silent for the idle timeout, and
/// asks silent ones for a sign of life. Call it once a second.
void check_web_sockets(core&);
/// Ends all connections at once.
void cut_web_sockets(core&);

} // namespace rollcall::gateway

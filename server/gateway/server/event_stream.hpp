// An HTTP connection whose response is a stream of server-sent events. gateway/follow decides what
// it is sent.
#pragma once

#include "gateway/follow/request.hpp"
#include "gateway/net/net_stream.hpp"
#include "gateway/shell/core.hpp"

#include <boost/beast/http/message.hpp>

namespace rollcall::gateway {

/// Sends the header, to which it adds the fields of a stream, and then events until either side
/// ends the connection. Keeps itself alive. Requires what `followers::open` requires.
void serve_event_stream(core&, net_stream, const beast::http::response_header<>&, follow_request,
                        const grant&);

} // namespace rollcall::gateway

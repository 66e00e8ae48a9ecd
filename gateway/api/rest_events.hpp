// Requests by which the backend of an application tells browsers something.
//
//     POST   /api/topics/{topic}/events            {"event","payload"}
//     DELETE /api/connections/{key}
//     POST   /api/broadcast                        of realtime-js:
//     {"messages":[{"topic","event","payload"}]} POST   /api/broadcast/{topic}/events/{event} of
//     realtime-js: the payload
//
// Thread-safety: gateway's thread only.
#pragma once

#include "gateway/api/rest.hpp"

#include <string>

namespace rollcall::gateway {

http_reply send_event(core&, const api_request&, const std::string& topic);
http_reply end_connections(core&, const api_request&, const std::string& key);
http_reply send_realtime(core&, const api_request&);
http_reply send_realtime(core&, const api_request&, const std::string& name,
                         const std::string& event);

} // namespace rollcall::gateway

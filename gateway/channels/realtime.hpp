// What clients of @supabase/realtime-js send beside the messages of phoenix.js. They join topics
// that begin with "realtime:", and have a presence only after an event asks for it:
//
//     phx_join     {"config":{"presence":{"key"},"broadcast":{"self"},"postgres_changes":[…]},
//                   "access_token"}
//     presence     {"event":"track","payload":META} and {"event":"untrack"}
//     broadcast    {"event","payload"}: as events of other applications
//     access_token {"access_token"}
//
// Pure.
#pragma once

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace rollcall::gateway {

struct realtime_join {
  std::string wrong;        ///< what is wrong with the payload; else empty
  std::string key;          ///< of the later presence; empty: not chosen
  std::string access_token; ///< a JWT; empty: that of the connection
  bool to_sender = false;   ///< its own broadcasts come back
  bool tables = false;      ///< it wants changes of database tables, too
  std::string response;     ///< for the reply: JSON text
};

/// Returns nothing if this is a join of another client.
std::optional<realtime_join> read_realtime_join(std::string_view topic, const boost::json::object&);

/// What a client gets that wants changes of tables: the payload of the event `system`.
std::string no_tables(std::string_view topic);

} // namespace rollcall::gateway

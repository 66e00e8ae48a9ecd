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

#include "rollcall/meta.hpp"

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace rollcall::gateway {

struct realtime_join {
  std::string wrong;        ///< what is wrong with the payload; else empty
  std::string key;          ///< of the later presence; empty: not chosen
  std::string access_token; ///< a JWT; empty: that of the connection
  bool to_sender = false;   ///< its own broadcasts come back
  bool tables = false;      ///< it wants changes of database tables, too
  bool presences = true;    ///< false: it wants no presences until it tracks itself
  bool is_private = false;  ///< only authorized clients may reach the channel
  bool replay = false;      ///< it wants stored messages
  bool replication = false; ///< it waits to hear that the database's replication is ready
  std::string response;     ///< for the reply: JSON text
};

/// Returns nothing if this is a join of another client.
std::optional<realtime_join> read_realtime_join(std::string_view topic, const boost::json::object&);

/// The message `presence`.
struct realtime_presence {
  enum class kind : std::uint8_t { malformed, track, untrack } what = kind::malformed;
  std::variant<meta, std::string> data{}; ///< of a track, or what is wrong with it
};
realtime_presence read_realtime_presence(const boost::json::value& payload);

/// Returns true if an object has this setting, such as "persist", and it is neither false nor null.
bool asks_for(const boost::json::value&, std::string_view setting);
inline constexpr std::string_view nothing_is_stored =
    "this gateway stores no messages: remove the settings persist and replay";
/// Returns the event `system` for a broadcast with `persist`: without `ack`, replies are ignored.
std::string not_persisted(std::string_view topic);
/// Returns the same event for a binary broadcast that cannot be read.
std::string not_broadcast(std::string_view topic, std::string_view why);

/// What a client gets that wants changes of tables: the payload of the event `system`.
std::string no_tables(std::string_view topic);
/// Returns the event `system` for a join with `replication_ready`.
std::string no_replication(std::string_view topic);

/// Returns the event `system` with the fields of a refusal, which is a JSON object. realtime-js
/// shows its page no payload of `phx_close`.
std::string closing_notice(std::string_view topic, std::string_view refusal);

/// Returns the notice that a client has missed events, as by `encode_tail`: the event `system` for
/// realtime-js, and `phx_missed` for other clients. `count` is empty if the number is unknown.
std::string missed_events_tail(std::string_view topic, std::optional<std::uint64_t> count,
                               bool realtime);
/// Returns the event `system` that says that the topic is too large to list.
std::string too_many_to_list_tail(std::string_view topic);

} // namespace rollcall::gateway

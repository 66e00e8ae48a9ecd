// What the state machine of a client (client.hpp) asks its session to do.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::gateway {

/// Identifies one join of one client. Never reused.
using channel_id = std::uint64_t;

/// Reasons for `gateway_options::departed`.
namespace departure {
inline constexpr const char* left = "the client left the channel";
inline constexpr const char* removed = "removed by the application";
inline constexpr const char* disconnected = "disconnected by the application";
inline constexpr const char* banned = "banned by the application";
inline constexpr const char* lost_permission = "the client's new token lacks the permission";
inline constexpr const char* other_user = "the client's new token is invalid, or for another user";
inline constexpr const char* failed = "the gateway closed the channel after an error";
} // namespace departure

struct send_text {
  std::string text;
  bool urgent = false; ///< the client ends the connection if it gets this too late
};
/// The listener gets the state, then diffs.
struct start_listening {
  channel_id channel = 0;
  std::string topic;
  std::string join_ref;  ///< JSON text
  bool realtime = false; ///< the client speaks the dialect of realtime-js
  bool presences = true; ///< false: events only, until the channel tracks
};
struct stop_listening {
  channel_id channel = 0;
  std::string topic;
};
/// Reply by `client::tracked`.
struct start_tracking {
  channel_id channel = 0;
  std::string topic;
  std::string key;
  rollcall::meta meta;
  bool then_listens = false; ///< `start_listening` follows a success, and the events count from now
};
struct stop_tracking {
  std::string topic;
  std::string key;
  const char* why = departure::left;
  bool has_grace = false; ///< The client will rejoin, so the presence stays for `leave_grace`.
};
/// The presence leaves now, if it is still kept for a rejoin.
struct stop_grace {
  std::string topic;
  std::string key;
  const char* why = departure::left;
};
/// Reply by `client::updated`.
struct update_meta {
  channel_id channel = 0;
  std::string topic;
  std::string key;
  rollcall::meta meta;
  std::string ref; ///< JSON text; empty if the client has not asked for it, and gets no reply
};
/// To all others of the topic.
struct broadcast {
  channel_id channel = 0;
  std::string topic;
  std::string tail;       ///< `encode_tail`
  bool to_sender = false; ///< to the client itself, too
  /// If it has waited for the application, a ban of one of these keys stops it.
  std::vector<std::string> sender_keys{};
};
/// Reply by `send_text` of an `encode_reply`.
struct list_page {
  std::string topic;
  std::string join_ref, ref; ///< JSON text
  std::string after;
  std::size_t limit = 0;
};
/// The connection ends because of `why`. `code`: see RFC 6455.
struct close_connection {
  std::uint16_t code = 1000;
  std::string why;
};
/// The client has shown another token: its rights have another end.
struct renewed {};
/// What a handler learns from its `answer`.
struct asker {
  unsigned permissions = 0;
  std::string user{};
  bool is_renewal = false;
};
/// The application decides. Reply by `client::answered`.
struct ask_application {
  channel_id channel = 0;
  std::uint64_t number = 0; ///< 0: the join of the channel
  request what;
  asker who;
  millis timeout{0};
};
/// Who has given an outcome. The gateway refuses a request if the application does not decide.
enum class decider : std::uint8_t { application, gateway };
/// Returns true for the reasons with which handlers report an outage if they do not use `fail`.
inline bool suggests_outage(std::string_view reason) noexcept {
  return reason == "unavailable" || reason == "overloaded" || reason == "timed_out";
}
/// For the operator: `joins` has refused a channel that it had admitted.
struct expelled {
  std::string reason;
};
/// For the counters, and for the operator.
struct refused {
  enum class what : unsigned char { unauthorized, rate, channels, payload, frame } why;
  std::string text{}; ///< what the client was told, if a setting or a token may be wrong
};

using action = std::variant<send_text, start_listening, stop_listening, start_tracking,
                            stop_tracking, update_meta, broadcast, list_page, close_connection,
                            renewed, ask_application, expelled, refused, stop_grace>;
using actions = std::vector<action>;

} // namespace rollcall::gateway

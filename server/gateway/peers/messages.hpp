// The messages between gateways, and their codec. Each travels as a `peer_message`, whose fields
// messages.cpp alone knows. A gateway ignores the kinds that it does not know.
//
// Pure.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/http_reply.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::gateway::msg {

// -- relay.hpp

/// A part of the sender's log. Without entries, it only tells the receiver what it has missed.
struct events {
  std::uint64_t first = 0;  ///< the number of the first entry
  std::uint64_t oldest = 0; ///< the oldest number that the receiver can still get
  millis age{0};            ///< of the entry before `oldest`
  std::string entries{};    ///< see `encode_entry`
};
struct ack {
  std::uint64_t delivered = 0;
  bool listens = true; ///< the sender has had a listener for a recent event
};
struct bye {
  std::uint64_t last = 0; ///< the number of the last entry that was published
};
/// A starting gateway that the sender has met.
struct introduction {
  std::string gateway, node;
  incarnation of_node{};
};

// -- lease_desk.hpp

struct lease_request {
  std::uint64_t round = 0;
  std::string json;
};
struct lease_reply {
  std::uint64_t round = 0;
  std::optional<http_reply> response; ///< nothing: the sender does not have the lease
};
struct lease_claim {
  std::string name;
  std::uint64_t generation = 0;
};
/// A lease that the receiver has handed over will have no successor any more.
struct lease_ended {
  std::string name;
  std::uint64_t generation = 0; ///< A copy of a higher one goes on.
};

// -- recent_removals.hpp

struct removal {
  std::string topic; ///< empty: all topics
  std::string key;
};
/// The users of a gateway are on their way to other gateways.
struct moving {
  static constexpr std::size_t bytes_per_user = 8;

  std::string gateway;
  millis time_left{0};
  std::optional<std::vector<std::uint32_t>> users{}; ///< sorted hashes; nothing: they are unknown
};
/// A removal also applies to new connections.
struct removed {
  removal what;
  millis time_left{0};
};
/// All gateways have confirmed a removal.
struct finished {
  removal what;
};
/// A removal that the receiver may not have got. It applies to what had begun by then.
struct past_removal {
  removal what;
  millis age{0};
  std::string id{}; ///< see `entry_id`; empty if its origin keeps no log
};

// -- ban_exchange.hpp

using ban_changes = ban_list::changes;
/// The sender has all changes of the receiver's list up to this revision.
struct ban_ack {
  std::uint64_t revision = 0;
};
/// The sender does not enforce the receiver's new ban, because it has expired by the sender's
/// clock. This message precedes the relay's acknowledgement of that ban.
struct ban_expired {
  std::string node; ///< of the sender
  ban_record what;
};
std::string encode_bans(const std::vector<ban_record>&);
/// Stops at the first record that is malformed.
std::vector<ban_record> decode_bans(std::string_view);

// -- successor_watch.hpp

struct successor {
  std::string topic, key;
  std::string node{}; ///< empty: any other than that of the gateway which asks
  ref since{};        ///< this presence, or a later one of that node
};
struct shows_query {
  std::string node; ///< of the sender
  std::vector<std::pair<std::uint64_t, successor>> numbered{};
};
struct shows_reply {
  std::vector<std::uint64_t> shown;
};

// -- poll_relay.hpp

struct poll_request {
  std::uint64_t id = 0;
  std::string token;
  std::optional<std::string> body{}; ///< of a POST
};
/// What the sender wants of a request that it has made.
struct poll_control {
  enum class wish : std::uint8_t { cancel, hurry, next_part };

  std::uint64_t id = 0;
  wish what = wish::cancel;
};
struct poll_response {
  std::uint64_t id = 0;
  std::optional<std::uint64_t> offset; ///< of this part, so that none is taken twice
  std::string text;
  bool is_last = true;
};
/// The session of a request does not exist.
struct poll_gone {
  std::uint64_t id = 0;
};

using any = std::variant<events, ack, bye, introduction, lease_request, lease_reply, lease_claim,
                         lease_ended, moving, removed, finished, past_removal, shows_query,
                         shows_reply, poll_request, poll_control, poll_response, poll_gone,
                         ban_changes, ban_ack, ban_expired>;

peer_message encode(const std::string& from, any);
/// Returns nothing if the message is malformed, or of an unknown kind.
std::optional<any> decode(peer_message);

inline void send(context& from, const std::string& gateway, any x) {
  from.env.peers().send(gateway, encode(from.name, std::move(x)));
}

/// An entry in the log of the relay.
struct entry {
  char kind = 0;
  std::string_view subject{}, text{};
};
/// Names an entry in the log of a gateway.
inline std::string entry_id(const std::string& gateway, std::uint64_t number) {
  return gateway + "-" + std::to_string(number);
}
std::string encode_entry(const entry&);
/// Removes the first entry from `entries`. Returns nothing at their end, or if it is malformed.
std::optional<entry> take_entry(std::string_view& entries);

} // namespace rollcall::gateway::msg

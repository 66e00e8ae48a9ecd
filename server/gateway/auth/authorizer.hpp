// Decides who may do what. Every dialect, transport and route asks `decide`.
//
//     const access_request wanted{.what = access_to::track, .topic = "room:1", .key = "ada"};
//     if (const auto x = decide(rights, wanted); !x) reject(denial_text(rights, wanted, x.why));
//
// The decision also says in which role the caller acts. Its key and the sender of its events follow
// from that role, so they come from the same entry of the grant as the permission.
//
// Pure. Complexity: linear in the topics of the grant. `decide` does not allocate.
#pragma once

#include "gateway/auth/rights.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

enum class access_to : std::uint8_t {
  nothing,     ///< the default, which is always denied
  monitor,     ///< /health and /ready
  scrape,      ///< /metrics
  connect,     ///< open a socket, on which each message is decided by itself
  list_topics, ///< the list must be limited to `readable_patterns`
  read_totals, ///< the names and totals of the nodes
  read,
  use_key, ///< name the key of a channel; being present under it needs `track`
  track,
  broadcast,
  use_lease,  ///< find or delete a lease by its secret name; renewing it needs `track`
  disconnect, ///< remove a key from the topic, or from all topics
  ban,        ///< set, lift or list the bans of the topic, or of all topics
};

enum class way_in : std::uint8_t { http, socket };

struct access_request {
  access_to what = access_to::nothing;
  std::string_view topic{}; ///< empty: all topics
  std::string_view key{};   ///< empty: the caller has not named one
  bool is_prefix = false;   ///< it concerns all topics that start with `topic`
  way_in way = way_in::http;
  std::string_view guest_key{}; ///< the key that this connection has as a guest
  unsigned added = 0;           ///< the permissions that `answer::admit` has named for the topic
};

enum class caller_role : std::uint8_t {
  guest,   ///< has a key that the gateway assigns, and only reads by HTTP
  user,    ///< has its subject as key
  service, ///< has no subject, and may use any key
  backend, ///< speaks as the application; only by HTTP
};

enum class denial : std::uint8_t {
  none,
  no_permission,
  reserved_topic,
  guests_only_read,
  key_of_guest,
  other_key,
  not_backend,
};

struct access_decision {
  denial why = denial::no_permission;
  caller_role role = caller_role::guest;
  /// The only key that the caller may use; empty: any. It points into the grant or the request.
  std::string_view key{};

  explicit operator bool() const noexcept { return why == denial::none; }
};

access_decision decide(const grant&, const access_request&) noexcept;

/// Returns a bit for each permission that `decide` lets the caller use in the topic of the request.
unsigned usable_permissions(const grant&, access_request) noexcept;

/// Returns what the caller is told. Following its advice grants that request, and nothing else.
std::string denial_text(const grant&, const access_request&, denial);

/// Returns the field `phx_sender` as JSON text. `channel_key` counts if any key may be used.
std::string sender_json(const access_decision&, std::string_view channel_key = {});

/// The nodes of a cluster find each other by such topics (server/phoenix/options.hpp).
inline bool is_reserved_topic(std::string_view topic) noexcept {
  return topic.starts_with("rollcall:");
}

/// Returns the patterns of the topics that a list may include.
std::vector<std::string_view> readable_patterns(const grant&);

/// Returns true if the caller acts as a guest in some topic, and has no key for that.
bool needs_guest_key(const grant&) noexcept;

} // namespace rollcall::gateway

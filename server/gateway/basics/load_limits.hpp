// The sizes of the gateway's own queues. Users do not set them; tests and the simulation make them
// small. server/gateway/bounds.md lists them.
#pragma once

#include <chrono>
#include <cstddef>

namespace rollcall::gateway {

struct load_limits {
  static constexpr std::size_t kib = 1024, mib = 1024 * kib;

  // -- bytes that wait for their socket's turn to be written; see `load_control`
  std::size_t min_backlog = 8 * mib;
  /// The limit grows with the sockets, because a write is efficient only if it carries much.
  /// A quarter of this is what a member of a busy room has waiting, on average, in `write_pacer`.
  std::size_t backlog_per_socket = 32 * kib;
  std::size_t max_backlog = 64 * mib;
  /// A sender that asks for fewer bytes per second than this is never shed.
  std::size_t negligible_usage = 32 * kib;
  /// What deferred work may add to the backlog every 5 ms even if there is no room, and what events
  /// may add in each turn even if reads are behind.
  std::size_t forced_service = 256 * kib;

  // -- bytes that wait because clients do not read
  /// If all slow clients together hold more, each of them is limited to its share.
  std::size_t slow_clients = 64 * mib;
  std::size_t min_client_allowance = 16 * kib;
  /// What a presence or a reply waits behind on a slow WebSocket. It is enough for efficient
  /// writes.
  std::size_t line_window = 128 * kib;

  // -- the tracker
  std::size_t updates_in_flight = 256;
  /// With this many operations waiting for the tracker, joins are rejected.
  std::size_t tracker_operations = 65'536;
  /// Events for the channels whose join waits for the tracker.
  std::size_t held_events = 16 * mib;

  // -- the application
  /// Joins and events that wait for a handler. Further ones are rejected.
  std::size_t open_requests = 65'536;

  // -- events of the backend
  /// So little that sockets are written, and clients are read, in between.
  std::size_t backend_per_turn = 16 * kib;
  std::size_t backend_queue = 16 * mib;
  /// The backend waits while a healthy gateway has not acknowledged this much of its events.
  std::size_t backend_unacknowledged = 256 * kib;

  /// The gateway takes no further bans from the backend; see `ban_list`.
  std::size_t bans = 32 * mib;
  /// Even a short ban or lift is held for this long. If a clock that was ahead has issued it, the
  /// peers keep it, and the next request must know its version. NTP needs minutes.
  std::chrono::milliseconds min_ban_hold = std::chrono::hours{1};

  // -- the relay
  std::size_t relay_log = 64 * mib;
  /// For each other gateway. It is more than a sender has in flight, unless that skips entries.
  std::size_t relay_inbox = 4 * mib;
  /// Messages of all other gateways that wait for this gateway's thread.
  std::size_t peer_messages = 32 * mib;
};

} // namespace rollcall::gateway

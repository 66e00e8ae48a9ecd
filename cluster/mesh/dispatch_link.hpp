// Decides which dispatches go over one link, and when those of the peer are acknowledged.
//
// CAF has no backpressure: messages to a peer that does not read wait in our memory. So a peer
// acknowledges the bytes that it has delivered to its shards, and gets nothing while it has more
// unacknowledged bytes than the limit. Replies wait meanwhile, and other messages are rejected.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/mesh/reply_queue.hpp"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace rollcall::cluster {

/// The messages that a shard sends in one step, to any number of peers.
struct outgoing_dispatches {
  envelope to;
  std::span<const dispatch_view> messages;
  std::size_t max_backlog = 0;
  std::size_t max_write_queue = 0;
};

/// What one peer gets at once. Peers with equal selections can share their packet.
struct dispatch_selection {
  struct packed {
    std::string packet;
    std::size_t overhead = 0; ///< The bytes on the wire besides the payloads.
  };

  std::vector<std::uint32_t> positions{};
  bool defers_ack = false;

  packed pack(const outgoing_dispatches&) const;
  bool operator==(const dispatch_selection&) const = default;
};

class dispatch_link {
public:
  struct verdict {
    std::vector<bool> accepted; ///< It says for each position whether the message is sent or waits.
    dispatch_selection to_send;
  };

  /// The peer may have dropped what was sent before, and will not acknowledge it.
  void on_link_up() { backlog_ = {}; }

  /// If the verdict selects any message, the caller must send its packet and call `on_sent`.
  verdict offer(const outgoing_dispatches&, std::span<const std::uint32_t> positions, instant now);
  void on_sent(std::size_t overhead) { backlog_.add_overhead(overhead); }
  void on_ack(std::uint64_t bytes) noexcept { backlog_.done(bytes); }
  /// Returns the packet of a waiting reply that has room. Call it after each of the events above.
  std::optional<std::string> next_reply(instant now);
  bool has_replies() const noexcept { return !replies_.empty(); }

  /// Counts payloads of the peer. Returns the packet that acknowledges them, if one is due.
  std::optional<std::string> on_received(std::uint64_t bytes, bool defers_ack);

private:
  dispatch_backlog backlog_;
  reply_queue replies_;
  std::uint64_t unacknowledged_ = 0;
};

} // namespace rollcall::cluster

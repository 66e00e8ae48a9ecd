// Passes on links between two other nodes that cannot reach each other.
//
//     auto x = p.open("a", "b", where_b_is);   // the ticket for a
//     p.enter(fd, ticket);                     // a has connected, and greeted with it
//
// Each passage joins two connections and copies bytes between them. The two ends perform their
// handshakes with each other. One thread of its own serves all passages, so that no transfer delays
// the gate or our own links. It has no more than one block of bytes in memory for each direction,
// and reads on when the other end has taken them.
//
// Without TLS, each end sees only the relay's socket, and so cannot check the user of the other end
// (peer_user.hpp). The relay does that, if it or one of the ends links only with its own user.
//
// Limits: passages in all and for each node that asks, their bytes per second, the time until a
// ticket is used, and the time without a byte.
//
// Thread-safety: any thread.
#pragma once

#include "base/address.hpp"
#include "cluster/mesh/failure_times.hpp"
#include "cluster/mesh/relay_tickets.hpp"
#include "cluster/wire/preamble.hpp"
#include "rollcall/options.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace rollcall::cluster {

struct passage_limits : mesh::ticket_limits {
  /// Of all passages that one node has asked for, both ways. The rest waits.
  std::size_t bytes_per_second = 64 * 1024 * 1024;
  std::chrono::milliseconds connect_timeout =
      mesh::failure_times{}.relay_connect; ///< of the far end
  /// A passage without a byte for this time ends.
  std::chrono::milliseconds silence = mesh::failure_times{}.relay_silence;
  std::chrono::milliseconds link_silence = mesh::failure_times{}.silence; ///< for TCP keepalive
};

struct passage_counts {
  std::uint64_t open = 0; ///< now
  std::uint64_t opened = 0;
  std::uint64_t refused = 0; ///< for a limit, or for a ticket that is not valid
  std::uint64_t bytes = 0;
};

/// What a relay needs to check the users of the two ends.
struct passage_guard {
  preamble ours{}; ///< Without a `user`, nothing is checked.
  /// Is called in the thread of the passages, with the node at the end that is not ours.
  std::function<void(const std::string& node, problem)> refused{};
};

class passages {
public:
  /// Asks that node to connect to us, with this ticket. Called in the thread of the passages.
  using summon =
      std::function<void(const std::string& node, const std::string& asker, std::string ticket)>;

  passages(passage_limits, summon, passage_guard = {});
  ~passages(); ///< closes
  passages(const passages&) = delete;
  passages& operator=(const passages&) = delete;

  /// A ticket, or the error `limit_reached`.
  using opened = std::expected<std::string, problem>;
  /// Makes a ticket for `asker`, for a passage to `node`. `where`: its address; if that is empty,
  /// the node is summoned when the asker has come.
  opened open(const std::string& asker, const std::string& node, address where);
  /// Takes over a connection that has greeted with this ticket. Returns false, and closes it, if
  /// there is no such ticket: it was used, has expired, or never existed.
  bool enter(int fd, std::string_view ticket);
  /// Ends the passages of that node, at either end.
  void end_of(const std::string& node);

  passage_counts counts() const;

  /// Closes all connections. Waits for the thread, which never blocks for long.
  void close();

private:
  struct core;
  std::unique_ptr<core> core_;
};

} // namespace rollcall::cluster

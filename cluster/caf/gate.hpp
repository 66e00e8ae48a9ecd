// The gate accepts connections to this node, and passes to CAF only those of cluster
// members.
//
// CAF's own acceptor keeps every connection without a time limit, and performs TLS
// handshakes in the thread that all links depend on. So the gate owns the port: one thread
// performs the handshakes of all incoming connections without blocking.
//
//   - A connection is dropped if it has no link within `greeting_timeout` (plus
//     `link_timeout` after its first message of CAF's protocol). At most `most` connections
//     are unfinished at a time; beyond, the oldest is dropped. The endpoint reports links.
//   - Connections that we dialed have the same time limit.
//   - The number of connections of one node, and of one certificate, is limited. A CAF node
//     id belongs to the node that uses it first; otherwise CAF could send a member what is
//     meant for another one.
//   - CAF uses one connection to a node. If a node comes on another way, directly instead of through a
//     go-between or the reverse, its old connection is closed before CAF gets the new one.
//   - A connection that greets with a ticket is not for this node: it is passed on (passages.hpp).
//   - The file of revoked certificates is checked every 10 s; connections with a revoked
//     certificate are cut. Certificates that end soon are reported.
//   - `close` stops accepting. Connections that CAF has not closed 5 s later are cut,
//     so that no peer can delay the end of this node.
//
// Thread-safety: any thread. Callbacks run in the gate's thread, or in that of its passages.
#pragma once

#include "cluster/caf/connection.hpp"
#include "cluster/caf/open_connections.hpp"
#include "cluster/caf/passages.hpp"
#include "cluster/caf/tls.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace rollcall::cluster {

/// How long peers have after `gate::close` to read the rest and to close their ends.
inline constexpr std::chrono::milliseconds shutdown_grace{5000};

struct gate_refusal {
  std::string from; ///< numeric address without port
  rollcall::problem why;
};

struct gate_setup {
  std::shared_ptr<tls_source> tls; ///< null: plain TCP
  preamble ours;
  std::chrono::milliseconds greeting_timeout = link_timeouts{}.handshake;
  std::chrono::milliseconds silence_timeout = link_timeouts{}.silence;
  std::chrono::milliseconds link_timeout{10'000};
  link_limits limits;
  std::function<void(std::unique_ptr<tcp_connection>)> admitted;
  std::function<void(gate_refusal)> refused;
  std::function<void(std::string)> warned; ///< what an operator should correct
  /// Is called after `close`, if peers are slow to close their ends. May be empty.
  std::function<void(std::string)> slow_end{};
  passage_limits passing{};
  passages::summon summon{};
};

class gate {
public:
  explicit gate(gate_setup);
  ~gate(); ///< closes
  gate(const gate&) = delete;
  gate& operator=(const gate&) = delete;

  struct opened {
    std::uint16_t port = 0;
    rollcall::problem problem; ///< cannot_listen; limit_reached if no thread can be started
  };
  /// Binds and listens.
  opened open(const std::string& host, std::uint16_t port);

  /// Registers a connection that we dialed, before CAF gets it. Blocks for up to a second while an
  /// older connection on another way is closed. Errors: limit_reached (`most_per_node`); unreachable if
  /// there is a better one already. The connection is then cut.
  connection_refusal watch(const std::shared_ptr<connection_state>&);
  /// A peer reaches us only through the go-between at that address, which has this ticket for us.
  /// Connects to it, and then handles the connection as an accepted one. If that fails, the peer sees
  /// that nothing comes, and reports it.
  void fetch(address go_between, std::string ticket);

  /// Passages between two other nodes: see there.
  passages& passing() noexcept;

  open_connections& connections() noexcept;
  /// Closes what must not outlast the link to that node. Warns if the node only seemed silent,
  /// because this process has not read its data.
  void close_after(mesh::link_loss, const std::string& node);

  /// Stops listening. Waits for a running callback only; after it returns, no callback
  /// but `slow_end` runs, and the port is free.
  void close();

private:
  struct core;
  std::shared_ptr<core> core_;
};

} // namespace rollcall::cluster

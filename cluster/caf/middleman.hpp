// All that we do with CAF's middleman, which differs between versions of CAF: its broker for the
// links, the connections that we give it, and the rules for what it may receive.
#pragma once

#include "cluster/caf/connection.hpp"
#include "cluster/caf/network_executor.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "cluster/wire/basp_check.hpp"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

namespace rollcall::cluster {

// -- the broker of the links --------------------------------------------------
//
// The broker of CAF's protocol (BASP) for the links of one endpoint.
//
// A broker of CAF has one route to each process: the oldest connection transports everything. The
// broker that CAF starts itself belongs to the application. With a broker of their own, links and
// the application's connections to the same processes do not affect each other: neither finds a
// route, a handle or a server of the other. Handles of one remote actor are equal all the same.

/// Starts a broker, which runs in CAF's network thread. End it with `end_links`. Without an
/// executor, the backend of the middleman runs it. See `guarded_broker` for `log_loss`.
caf::actor start_links(caf::actor_system&, std::shared_ptr<network_executor>,
                       std::function<void(errc, std::string)> log_loss = nullptr);

/// Closes all connections of the broker after what waits for them has been written. All handles
/// that came over them are dead then.
void end_links(const caf::actor& broker);

/// Returns the broker's handle of that remote actor, which uses an open connection of the broker.
/// Null if there is none. Thread-safety: any thread.
caf::strong_actor_ptr over_links(const caf::actor& broker, const caf::strong_actor_ptr& remote);

// -- connections --------------------------------------------------------------
//
// Connections for CAF's network, accepted by the gate or dialed by us. Uses CAF's extension
// points: a scribe for one connection, and a doorman as the source of connections.
//
//     auto queue = std::make_shared<connection_queue>();       // gate -> CAF
//     publish(broker, queue, port, endpoint, guard);
//     queue->push(std::move(connection));
//     request(broker, timeout, connect_message(system, connection, port, guard));
//
// The broker is that of the links. Messages go to it directly, not through CAF's
// middleman actor, which would open sockets by itself.

/// Rules and limits for every connection that CAF has.
struct connection_guard {
  std::shared_ptr<const basp_rules> rules;
  std::size_t max_write_queue = link_limits{}.max_write_queue;
  /// Called in CAF's network thread when a connection is cut, or reaches a limit.
  std::function<void(const connection_state&, const std::string& why)> cut;
  /// Called in CAF's network thread while a message arrives slowly (see `arrival_meter`).
  std::function<void(const connection_state&)> arriving;
  mutable std::atomic<std::uint64_t> dropped{0}; ///< messages that the rules refused
  mutable std::atomic<std::uint64_t> refused{0}; ///< messages that `link_scribe::admit` refused
};

/// Connections on their way from the gate's thread to CAF's.
class connection_queue {
public:
  connection_queue();
  ~connection_queue();
  connection_queue(const connection_queue&) = delete;
  connection_queue& operator=(const connection_queue&) = delete;

  bool ok() const noexcept { return ends_[0] >= 0; }
  void push(std::unique_ptr<tcp_connection>);
  void clear(); ///< Closes the connections that CAF has not taken.

  // For CAF's thread.
  int take_readable_end() noexcept; ///< a duplicate, which the caller closes
  /// Returns the socket of the next connection, or -1. Then call `pop`.
  int next() noexcept;
  std::unique_ptr<tcp_connection> pop();

private:
  std::mutex mutex_;
  std::deque<std::unique_ptr<tcp_connection>> connections_;
  /// A pipe: one byte for each connection is written to [0] and read from [1]. Both ends
  /// stay open as long as the queue exists, since a closed pipe is always readable.
  int ends_[2] = {-1, -1};
};

/// Adds CAF's middleman to the modules of a system. Call it once.
void load_middleman(caf::actor_system_config&);

/// Returns true if the system has a middleman with CAF's default multiplexer.
bool has_network(caf::actor_system&);

/// Returns the version of CAF's protocol. All nodes of a cluster must have the same.
std::uint64_t basp_version() noexcept;

/// Makes connections of the queue reach the endpoint as if it had been published at that
/// port.
void publish(const caf::actor& broker, std::shared_ptr<connection_queue>, std::uint16_t port,
             const caf::actor& endpoint, std::shared_ptr<const connection_guard>);

/// Returns a request for the broker: perform the handshake of CAF's protocol over this
/// connection, whose members are moved from. The response is node id, actor, interface.
caf::message connect_message(caf::actor_system&, tcp_connection&, std::uint16_t port,
                             const std::shared_ptr<const connection_guard>&);
/// Returns a request for the broker, which responds with unit.
caf::message unpublish_message(const caf::actor_addr& endpoint, std::uint16_t port);

// -- the rules of the protocol ------------------------------------------------
//
// The rules for the checker of CAF's protocol (BASP), for the CAF that is linked. The byte
// patterns are produced by CAF's own serializer.

/// Returns the rules for a system with this endpoint, without the options (access, limits).
basp_rules make_basp_rules(caf::actor_system&, const caf::actor& endpoint);

} // namespace rollcall::cluster

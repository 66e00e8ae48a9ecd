// All that an endpoint needs of the network: it makes, accepts, relays and closes connections, and
// hands them to the broker of the links. Production uses sockets (`gate`, `dialer` and `passages`).
// A virtual cluster has a transport of its own.
//
// Thread-safety: one thread at a time. Callbacks may run in any thread.
#pragma once

#include "cluster/caf/dialer.hpp"
#include "cluster/caf/gate.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/mesh/options.hpp"

#include <cstdint>
#include <memory>
#include <string>

namespace rollcall::cluster {

class transport {
public:
  virtual ~transport() = default;

  /// Opens the port, and publishes the endpoint there.
  virtual gate::opened listen(const address&, const caf::actor& broker, const caf::actor& endpoint,
                              std::shared_ptr<const connection_guard>) = 0;
  /// After it returns, the port is free, and no callback but `slow_end` runs.
  virtual void close() = 0;

  enum class dial_purpose : std::uint8_t { link, ask_name };
  /// A connection for a link enters `connections` before `done` gets it.
  virtual void dial(address, dial_how, dial_purpose, const dialer::callback& done) = 0;
  virtual void look_up(address name, const dialer::look_up_callback& done) = 0;
  /// Returns the request that gives a dialed connection to the broker: see `connect_message`.
  virtual caf::message hand_over(tcp_connection&, std::uint16_t port) = 0;

  virtual open_connections& connections() = 0;
  virtual void close_after(mesh::link_loss, const std::string& node) = 0;

  /// See `passages::open`.
  virtual passages::opened open_relay(const mesh::open_passage&) = 0;
  /// See `gate::fetch`.
  virtual void accept_through_relay(const mesh::fetch_passage&) = 0;
  virtual passage_counts relay_counts() const = 0;
};

/// A backend of CAF's middleman implements this to take the place of sockets.
class transport_provider {
public:
  virtual ~transport_provider() = default;
  virtual std::shared_ptr<transport> make_transport(gate_setup) = 0;
};

/// Returns null if the system uses sockets, or has no middleman.
transport_provider* find_transport_provider(caf::actor_system&);

/// Sets `admitted` of the setup itself.
std::shared_ptr<transport> make_socket_transport(caf::actor_system&, gate_setup,
                                                 const mesh::options&);

} // namespace rollcall::cluster

// Starts the endpoint of a node: listening, loopback rule, addresses.
//
//     endpoint_config config;
//     config.node_name = "a";
//     auto x = start_endpoint(system, config);
//     if (x.problem) …;           // x.problem.message says what to do
//     … x.endpoint, x.listen …
//     request(x.endpoint, stop_endpoint{});  // the actor system cannot end before this
//
// start_cluster (include/rollcall/cluster.hpp) is built on this. Requires an actor system
// whose config was prepared by rollcall::load (config.hpp).
#pragma once

#include "cluster/caf/dialer.hpp"
#include "cluster/caf/messages.hpp"
#include "cluster/caf/network_executor.hpp"
#include "cluster/caf/tls.hpp"
#include "cluster/mesh/membership.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/config.hpp"
#include "rollcall/options.hpp"

#include <functional>
#include <memory>
#include <string>

namespace rollcall::cluster {

/// The options of a node, and what start_cluster adds.
struct endpoint_config : cluster_options {
  incarnation inc;      ///< of this life of the node
  tls_options identity; ///< none: plain TCP
  /// Times and limits of the links. What the options above say, too, comes from them.
  mesh::options mesh;
  /// So many actors that peers want resolved may wait for one shard: eight calls of the largest size.
  std::size_t max_open_resolves = 8 * max_resolved;
  /// Set it if the actor system may begin to end before `start_endpoint` runs.
  std::shared_ptr<network_executor> network;
  /// Gets a warning if peers are slow to close their links. The endpoint has exited by then.
  std::function<void(std::string)> slow_end;
  /// Gets a warning, in CAF's network thread, if a value of the application cannot cross a link.
  std::function<void(errc, std::string)> message_lost;
};

struct started_endpoint {
  rollcall::problem problem; ///< bad_option, bad_address, not_loopback, cannot_listen, bad_tls
  caf::actor endpoint;
  caf::actor broker;  ///< of its links, ends with it
  std::string listen; ///< with the real port
  std::string advertise;
  std::shared_ptr<tls_source> tls; ///< null: plain TCP
};

/// Starts to listen, and returns without waiting for any seed. Blocks while the port is
/// opened; must not be called inside an actor.
started_endpoint start_endpoint(caf::actor_system&, const endpoint_config&);

} // namespace rollcall::cluster

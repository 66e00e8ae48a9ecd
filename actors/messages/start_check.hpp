// What the gateway asks the library while it starts.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <functional>
#include <string>

namespace rollcall::actors {

struct start_progress {
  std::string missing;           ///< Empty once the node is ready.
  bool knows_peers = false;      ///< The node does not expect to hear of further peers.
  bool is_misconfigured = false; ///< Waiting does not help.
  bool is_sole_seed = false;     ///< All other seeds and peers, if any, refuse the connection.
};

/// Returns a function that does what `ready_check::missing` does, for one thread at a time.
std::function<start_progress()> make_start_check(tracker, cluster_node, millis alone_after);

} // namespace rollcall::actors

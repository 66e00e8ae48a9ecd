// What the gateway and rosters ask the library while a node starts.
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

/// What a node without seeds does while peers may still dial its fixed port.
enum class without_seeds : bool { waits, serves };

/// Returns a function that does what `ready_check::missing` does, for one thread at a time.
std::function<start_progress()> make_start_check(tracker, cluster_node, millis alone_after,
                                                 without_seeds);

/// From now on, the tracker serves calls as if its node expected no peers.
void stop_holding_calls(const tracker&);

/// Waits as a query of that topic does, and logs it if the tracker is still not ready then.
void await_complete_list(const tracker&, const std::string& topic);

} // namespace rollcall::actors

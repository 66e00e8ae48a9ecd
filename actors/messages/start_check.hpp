// What hosts and rosters ask the library while a node starts.
#pragma once

#include "host/host.hpp"

#include <functional>
#include <string>

namespace rollcall::actors {

using hosting::start_progress;

/// What a node without seeds does while peers may still dial its fixed port.
enum class without_seeds : bool { waits, serves };

/// Returns a function that does what `ready_check::missing` does, for one thread at a time.
std::function<start_progress()> make_start_check(tracker, cluster_node, millis alone_after,
                                                 without_seeds);

/// Waits as a query of that topic does, and logs it if the tracker is still not ready then.
void await_complete_list(const tracker&, const std::string& topic);

} // namespace rollcall::actors

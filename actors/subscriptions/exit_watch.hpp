// A monitor that leaves nothing behind when it is cancelled.
//
// A monitor of CAF stays attached to its actor when the observer exits, and on CAF 1.x even when it
// is disposed. Detaching one searches all others. So all watches of an actor share one attachment.
//
// Thread-safety: any thread. Complexity: O(log n).
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <functional>
#include <memory>

namespace rollcall::actors {

using exit_callback = std::function<void(const caf::error& reason)>;

/// Calls the function in the thread in which the actor exits, or at once if it has exited.
/// Destroying the result cancels the watch, unless the actor is exiting at that moment.
[[nodiscard]] std::shared_ptr<void> watch_exit(const caf::strong_actor_ptr&, exit_callback);

} // namespace rollcall::actors

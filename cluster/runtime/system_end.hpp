// Tells rollcall's actors that their actor system ends, and delays that end until they have exited.
//
// Once the program's actors are done, the destructor of an actor system stops CAF's two servers. It
// then waits for its scheduler, which runs the monitors of those servers. Our monitor returns when
// all of our actors have exited, so they keep the system's clock and scheduler until then.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <functional>
#include <memory>

namespace rollcall::cluster {

/// Our part of the system's end does not begin while the result exists, so hold it while an actor
/// is spawned. Returns null if it has begun. No actor may start then: a supervisor that respawns
/// its children would keep the system from ending.
[[nodiscard]] std::shared_ptr<void> postpone_system_end(caf::actor_system&);

/// Calls `stop` when the system ends, unless the result has been destroyed. `stop` must not block.
/// Requires that the end is postponed.
[[nodiscard]] std::shared_ptr<void> at_system_end(caf::actor_system&, std::function<void()> stop);

} // namespace rollcall::cluster

// Tells rollcall's actors that their actor system ends, and delays that end until they have exited.
//
// Once the program's actors are done, the destructor of an actor system stops CAF's two servers. It
// then waits for its scheduler, which runs the monitors of those servers. Our monitor returns when
// all of our actors have exited, so they keep the system's clock and scheduler until then.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/detail/caf_compat.hpp"

#include <functional>
#include <memory>

namespace rollcall::cluster {

/// Calls `stop` when the system ends, unless the result has been destroyed. If the system is ending
/// already, it calls `stop` at once. `stop` must not block.
[[nodiscard]] std::shared_ptr<void> at_system_end(caf::actor_system&, std::function<void()> stop);

} // namespace rollcall::cluster

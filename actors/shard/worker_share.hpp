// Keeps an actor that queries in a loop from starving others.
//
// CAF lets an actor keep its worker while it has messages. If each reply is in the mailbox before
// the handler that asked has returned, that is forever.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

namespace rollcall::actors {

/// Call it for each query of the actor that this thread executes. Returns true if this worker has
/// queried for a while, and has not returned to its older jobs. The actor's queries must then take
/// the mailbox, so that it waits. One such query is not enough, since the shard may reply before it
/// waits.
bool must_yield(caf::scheduled_actor&) noexcept;

} // namespace rollcall::actors

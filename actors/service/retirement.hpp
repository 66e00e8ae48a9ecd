// The steps of `own_presence::retire` after the shards have confirmed the actor's leaves.
#pragma once

#include "rollcall/tracker.hpp"

#include <functional>

namespace rollcall::actors {

/// Waits for the asks that the actor has got, and until their replies have crossed the links. Then
/// it syncs if the tracker has a node, and calls `done` in the actor. It skips what remains of
/// these steps if the tracker stops. Only that actor may call it, and not from its destructor.
///
/// Without the sync, a node that stops next would lose the last replies, and the requests that
/// peers have sent before they saw the leave would end as outcome_unknown.
void finish_retirement(caf::scheduled_actor& self, const tracker&, std::function<void()> done);

} // namespace rollcall::actors

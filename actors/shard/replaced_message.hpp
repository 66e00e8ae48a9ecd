// Tells an actor that its claim has lost.
#pragma once

#include "actors/state/tracker_state.hpp"

namespace rollcall::actors {

/// Sends the message. If the actor has no handler for it, the actor then gets an exit message.
/// Otherwise it would run on, and never learn that it is no longer listed.
void send_replaced(const tracker_state&, const caf::strong_actor_ptr& loser, replaced_msg);

} // namespace rollcall::actors

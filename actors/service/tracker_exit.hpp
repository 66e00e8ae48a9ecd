// Finds the exit of a tracker by either kind of handle, even if it has happened already.
#pragma once

#include "actors/subscriptions/exit_watch.hpp"
#include "actors/tracker/dependents.hpp"
#include "rollcall/service.hpp"

#include <memory>

namespace rollcall::actors {

/// Calls the function with the exit reason, or at once with no_such_tracker if the handle is not
/// that of a local tracker. The tracker keeps the function until it exits.
void at_tracker_exit(const detail::any_tracker&, const exit_callback&);

/// Arranges for the actor to get an exit message when the tracker exits. Returns the list that the
/// actor was added to, or null if the tracker no longer runs.
std::shared_ptr<dependents> add_dependent(const detail::any_tracker&, const caf::actor_addr&);

/// Logs that a call of the actor was rejected, and sends it an exit message with that reason.
void end_rejected(const tracker_state&, const caf::actor_addr&, const caf::error&);

} // namespace rollcall::actors

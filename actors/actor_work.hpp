// The work that the actor of a tracker or a node does: a `supervisor` or a `node_keeper`.
// `detail::hosting_actor` (rollcall/spawn.hpp) connects it to CAF.
//
// Thread-safety: none. Except for `publish_handle`, all functions run in the actor.
#pragma once

#include "rollcall/detail/caf_compat.hpp"

#include <functional>

namespace rollcall::actors {

class actor_work {
public:
  actor_work() = default;
  virtual ~actor_work() = default;
  actor_work(const actor_work&) = delete;
  actor_work& operator=(const actor_work&) = delete;

  /// Lets other threads find the actor. Runs before `spawn` returns.
  virtual void publish_handle() = 0;
  virtual caf::behavior make_behavior() = 0;
  virtual void start() = 0;
  /// Begins a graceful shutdown, which ends with that exit reason.
  virtual void exit_gracefully(const caf::error& reason) = 0;
  /// Releases everything when the actor exits, also if it was killed.
  virtual void abandon() = 0;
};

/// Lets the actor quit once `callbacks_are_idle` returns true, and after five seconds at the
/// latest. So the user's callbacks outlive neither the actor nor the program. The actor keeps
/// handling messages, since a callback may wait for it. Requires a handler for `call_msg`.
void quit_after_callbacks(caf::scheduled_actor&, caf::error reason,
                          std::function<bool()> callbacks_are_idle);

} // namespace rollcall::actors

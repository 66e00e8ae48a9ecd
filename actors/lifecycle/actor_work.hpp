// The work that the actor of a tracker or a node does: a `supervisor` or a `node_keeper`. This base
// drives their `lifecycle`. `detail::hosting_actor` (rollcall/spawn.hpp) connects it to CAF.
//
// Thread-safety: none. Except for `launch`, all functions run in the actor.
#pragma once

#include "actors/lifecycle/lifecycle.hpp"
#include "actors/messages/call.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <string>

namespace rollcall::actors {

struct stop_order {
  enum class kind : std::uint8_t {
    graceful,     ///< A tracker says goodbye if `permdown_on_shutdown` is set.
    permdown,     ///< A tracker says goodbye.
    system_end,   ///< Graceful, and the trackers of a node exit without an error.
    node_only,    ///< Graceful, and started trackers of a node keep running.
    start_failed, ///< No goodbye. `reason` is the result of the start.
    failure,      ///< No goodbye. Queued requests fail, and observers are told.
  };

  kind how = kind::graceful;
  caf::error reason{}; ///< The exit reason.
};

/// Returns an error if no tracker and no node can start in that actor system.
caf::error check_can_start(caf::actor_system&);

class actor_work {
public:
  /// `tracker` is empty for a node. One that is not `spawned` must be stopped by the program.
  actor_work(caf::scheduled_actor& self, std::string node, std::string tracker, bool spawned);
  virtual ~actor_work() = default;
  actor_work(const actor_work&) = delete;
  actor_work& operator=(const actor_work&) = delete;

  bool is_spawned() const noexcept { return spawned_; }
  /// Returns true if its actor system waits until it is stopped.
  virtual bool is_awaited() const { return !spawned_; }
  /// Lets other threads and the end of the actor system find the actor. Runs before `spawn`
  /// returns.
  void launch();
  /// The behavior must have a handler for `call_msg`.
  virtual caf::behavior make_behavior() = 0;
  virtual void start() = 0;
  /// Each way to stop leads here. The first order says how, and the first reason counts.
  void stop(const stop_order&);
  /// Call it when the actor exits.
  void exited();
  /// Logs a stop that another process has asked for.
  void report_if_remote(const caf::actor_addr& sender) const;
  /// Calls the function in the actor after that time, unless the actor has exited.
  void run_after(std::chrono::milliseconds, std::function<void()>) const;

protected:
  bool is_stopping() const noexcept { return life_.current() >= lifecycle::phase::stopping; }
  void step(lifecycle::event);
  /// The event happens when the last copy of the result is destroyed, which any thread may do.
  std::shared_ptr<void> token_for(lifecycle::event);
  /// Requires `is_stopping`.
  const stop_order& order() const noexcept { return order_; }

private:
  virtual void publish_handle() = 0;
  /// Must lead to the event `children_exited`.
  virtual void stop_children() = 0;
  /// Must lead to the event `released`.
  virtual void release() = 0;
  /// Gives a copy of the token to each callback that has not finished.
  virtual void share_with_callbacks(const std::shared_ptr<void>& token) = 0;
  /// Drops what is left. Only an exception or a test fixture ends the actor before `release`.
  virtual void abandon() = 0;
  /// Returns true while a `tracker` or `cluster_node` of the program refers to it.
  virtual bool has_value() const = 0;

  void await_callbacks();
  void check_if_forgotten(int times_in_a_row);

  caf::scheduled_actor& actor_;
  const std::string node_name_;
  const std::string tracker_name_;
  const bool spawned_;
  lifecycle life_;
  stop_order order_;
  std::shared_ptr<void> system_end_;
};

} // namespace rollcall::actors

// Makes the part of a monitor that the monitored actor owns: a `caf::attachable` that sends
// `timer_msg{actor_exited{id}}` to the observer.
//
// Hooks come from blocks of their own, at 32 bytes each. From the heap, each would take 48 bytes,
// and 14 more on average in the gaps that it leaves among short-lived messages. A block is freed
// with its last hook.
//
// Thread-safety: any thread. A hook may outlive the `exit_hooks` that made it.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>

namespace rollcall::actors {

class exit_hooks {
public:
  explicit exit_hooks(caf::actor_addr observer);

  /// The observer is told when the actor exits, or at once if it has exited.
  void attach(const caf::actor_addr&) const;
  void detach(const caf::actor_addr&) const;
  /// Tells the observer if the actor system has stopped counting that actor as running.
  void report_if_exiting(const caf::actor_addr&) const;
  std::size_t memory_bytes() const noexcept;

private:
  class hook;
  struct block;
  struct store;
  std::shared_ptr<store> store_;
};

} // namespace rollcall::actors

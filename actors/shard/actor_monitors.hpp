// The local actors that a shard monitors, by ID.
//
//     monitors.set_observer(self->address());
//     monitors.add(who);    // when `who` exits, the observer gets timer_msg{actor_exited{id}}
//
// Most programs have one actor for each presence, so a monitor must be small. This one takes
// about 60 bytes, less than half of CAF's own monitor with a hash map to find it. Unlike a monitor
// of CAF 1.x, it also frees its memory when it is removed.
//
// The message about an exit takes its place in the observer's mailbox, behind all that the actor
// has sent. No actor is kept alive. CAF never reuses an ID within an actor system.
//
// Thread-safety: none. The monitored actors may exit in any thread.
#pragma once

#include "actors/shard/exit_hooks.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "crdt/table/arena.hpp"
#include "crdt/table/handle_index.hpp"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace rollcall::actors {

inline bool has_exited(const caf::strong_actor_ptr& actor) {
  return !actor || actor->get()->getf(caf::abstract_actor::is_terminated_flag);
}

class actor_monitors {
public:
  actor_monitors() = default;
  /// Touches no actor, since their actor system may be gone.
  ~actor_monitors();
  actor_monitors(const actor_monitors&) = delete;
  actor_monitors& operator=(const actor_monitors&) = delete;

  /// Hands all monitors to this observer. It is also told about the monitored actors that have
  /// exited before, so a restarted shard misses no exit.
  void set_observer(caf::actor_addr);

  /// Monitors the actor unless it is monitored already. If it has exited, the observer is told.
  void add(const caf::actor_addr&);
  /// Returns false if the actor was not monitored. A message about its exit may still arrive.
  bool remove(std::uint64_t actor);
  void clear();
  /// Tells the observer now of the actors that are in the middle of their exit. CAF 0.17 lets its
  /// actor system end before it has run their monitors. Complexity: O(size).
  void report_exiting() const;

  /// Returns null if the actor is not monitored or no longer exists.
  cluster::held_actor find(std::uint64_t actor) const;
  std::vector<std::uint64_t> ids() const;
  std::size_t size() const noexcept { return index_.size(); }
  /// Includes the part of each monitor that is attached to its actor.
  std::size_t memory_bytes() const noexcept;

private:
  crdt::handle slot_of(std::uint64_t actor) const;
  caf::actor_addr& address_in(crdt::handle slot) const { return *slots_.at<caf::actor_addr>(slot); }

  exit_hooks hooks_{nullptr};
  crdt::arena slots_;        ///< Holds the address of each actor.
  crdt::handle_index index_; ///< Finds the slot by the hash of the actor's ID.
};

} // namespace rollcall::actors

// Keeps the destructors of the application's actors out of rollcall's threads.
//
// Whoever drops the last reference to an actor runs its destructor, which may block. A message
// refers to its sender, so one of our threads often has that last reference. CAF's scheduler then
// drops it. References inside the application's own values and functions are not looked for.
//
//     const library_turn turn{actor};              // by whoever runs our code in its thread
//     library_turn::hold_sender(current_sender()); // for each message
//     held_actor receiver{std::move(handle)};      // for every other reference
//
// Thread-safety: a turn belongs to its thread. Any thread may destroy a `held_actor`.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <cstddef>
#include <utility>
#include <vector>

namespace rollcall::cluster {

/// A reference that never destroys its actor inside a `library_turn`. If it guards another
/// reference, such as that in a promise, it must outlive that one.
class held_actor {
public:
  held_actor() = default;
  // NOLINTNEXTLINE(google-explicit-constructor): it takes the place of a plain reference
  held_actor(caf::strong_actor_ptr actor) noexcept : actor_(std::move(actor)) {}
  held_actor(const held_actor&) = default;
  held_actor(held_actor&&) noexcept = default;
  held_actor& operator=(held_actor other) noexcept {
    actor_.swap(other.actor_);
    return *this;
  }
  ~held_actor() {
    if (actor_) release();
  }

  /// The result is empty if the actor has been destroyed.
  static held_actor of(const caf::actor_addr& who) {
    return caf::actor_cast<caf::strong_actor_ptr>(who);
  }

  const caf::strong_actor_ptr& get() const noexcept { return actor_; }
  // NOLINTNEXTLINE(google-explicit-constructor): see the constructor
  operator const caf::strong_actor_ptr&() const noexcept { return actor_; }
  caf::actor_control_block* operator->() const noexcept { return actor_.get(); }
  explicit operator bool() const noexcept { return static_cast<bool>(actor_); }
  bool operator==(std::nullptr_t) const noexcept { return !actor_; }

private:
  void release() noexcept;

  caf::strong_actor_ptr actor_;
};

/// While it exists, this thread executes rollcall's code.
class library_turn {
public:
  /// `job`: the actor that is executed, if there is one.
  explicit library_turn(caf::resumable* job = nullptr) noexcept;
  ~library_turn();
  library_turn(const library_turn&) = delete;
  library_turn& operator=(const library_turn&) = delete;

  /// Returns null outside a turn.
  static library_turn* current() noexcept;
  bool executes(const caf::abstract_actor*) const noexcept;

  /// Counts the call if it goes to the actor that this thread executes.
  static void note_call(const caf::abstract_actor* receiver) noexcept;
  /// Returns that count, or 0 outside a turn.
  static std::size_t calls_to_self() noexcept;

  /// Holds the sender of the current message, until CAF has destroyed that message.
  static void hold_sender(const caf::strong_actor_ptr&) noexcept;
  /// Holds an actor until the turn ends.
  static void hold(const caf::strong_actor_ptr&) noexcept;
  /// Holds the senders of the messages that an exiting actor leaves unread. CAF 0.17 drops those
  /// messages after `on_exit`, and CAF 1.x in `on_cleanup`, so call it in both.
  static void hold_unread_senders(caf::scheduled_actor& self);
  /// Call it in `enqueue`. If the actor is exiting, it bounces the message as a closed mailbox
  /// does, and returns true. Otherwise a message could arrive after `hold_unread_senders`.
  static bool bounces(const caf::abstract_actor& self, const caf::mailbox_element&);

private:
  friend class held_actor;

  const void* actor_;   ///< Only for comparisons: the turn may outlive it.
  library_turn* outer_; ///< Turns nest in a test fixture and in a virtual cluster.
  std::size_t depth_;
  std::size_t calls_to_self_ = 0;
  held_actor sender_;
  std::vector<held_actor> others_;
  std::vector<caf::strong_actor_ptr> after_turn_; ///< A fixture expects each job to be an actor.
};

} // namespace rollcall::cluster

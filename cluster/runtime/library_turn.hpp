// Keeps the destructors of the application's actors out of the threads of rollcall's actors.
//
// Whoever drops the last reference to an actor runs its destructor, which may block. A message
// refers to its sender, so one of our actors often has that last reference. It passes such a
// reference to `pending_releases`.
//
//     const library_turn turn{*this};              // around `resume`
//     library_turn::hold_sender(current_sender()); // for each message
//     held_actor receiver{std::move(handle)};      // for every other reference
//
// Thread-safety: a turn belongs to its thread. Any thread may destroy a `held_actor`.
#pragma once

#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/pending_releases.hpp"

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

/// While it exists, this thread executes one of rollcall's actors.
class library_turn {
public:
  /// `owner`: see `pending_releases`.
  explicit library_turn(caf::local_actor& self, const void* owner = nullptr) noexcept;
  ~library_turn();
  library_turn(const library_turn&) = delete;
  library_turn& operator=(const library_turn&) = delete;

  /// Returns null if this thread executes none of our actors.
  static library_turn* current() noexcept;
  const caf::local_actor& actor() const noexcept { return self_; }

  /// Counts the call if it goes to the actor that this thread executes.
  static void note_call(const caf::abstract_actor* receiver) noexcept;
  /// Returns that count, or 0 outside a turn.
  static std::size_t calls_to_self() noexcept;

  /// Holds the sender of the current message, until CAF has destroyed that message.
  static void hold_sender(const caf::strong_actor_ptr&) noexcept;
  /// Holds an actor until the turn ends.
  static void hold(const caf::strong_actor_ptr&) noexcept;
  /// Makes what this turn will release count as pending already, for whoever gets a reply from it.
  static void announce_releases() noexcept;
  /// Releases all that this turn holds, and blocks until its owner has no pending releases.
  static void finish_releases();
  /// Holds the senders of the messages that an exiting actor leaves unread. CAF 0.17 drops those
  /// messages after `on_exit`, and CAF 1.x in `on_cleanup`, so call it in both.
  static void hold_unread_senders(caf::scheduled_actor& self);
  /// Lets another thread destroy a message whose values may refer to actors, unless too many wait.
  static void hold_content(const caf::message&) noexcept;
  /// The same for the content of the current message, if it goes to local actors. One of those
  /// usually holds it longer, which spares that thread a job. That check is not atomic: if the
  /// last receiver finishes in that very moment, the values are destroyed in this thread.
  static void hold_delivered_content(const caf::message&) noexcept;

private:
  friend class held_actor;
  void announce_release() noexcept;
  void release_delivered_content() noexcept;
  void release_held() noexcept;
  void submit_releases();

  caf::local_actor& self_;
  const void* owner_;
  library_turn* outer_; ///< Turns nest in a test fixture and in a virtual cluster.
  std::size_t depth_;
  std::size_t calls_to_self_ = 0;
  held_actor sender_;
  caf::message delivered_;
  std::vector<held_actor> others_;
  pending_releases::references last_;
  std::shared_ptr<pending_releases::batch> batch_;
};

} // namespace rollcall::cluster

// Tells a tracker that the reply to a change will be ignored, so that it logs a rejection.
#pragma once

#include "rollcall/tracker.hpp"

#include <cstdint>
#include <utility>

namespace rollcall::detail {

/// Applies a template to the messages that track, update or untrack in one shard.
template <template <class...> class List>
using with_change_messages =
    List<update_msg, untrack_msg, track_msg, track_many_msg, track_lease_msg, update_with_msg,
         update_pid_msg, update_lease_msg, untrack_pid_msg, untrack_lease_msg, claim_msg,
         claim_since_msg>;

template <class... Messages>
struct message_list {
  template <class Message>
  static constexpr bool has = one_of<Message, Messages...>;
};

/// The ID of the sending actor, and the number of its request.
using request_key = std::pair<std::uint64_t, std::uint64_t>;

void note_ignored_reply(const tracker&, request_key) noexcept;
void note_ignored_reply(const tracker_actor&, request_key) noexcept;

/// CAF's handle for a response. It only notes whether the program has used it.
template <class Handle, class Receiver>
class change_response : public Handle {
public:
  /// Requires that `handle` is for the latest request of `sender`.
  template <class Self>
  change_response(Handle handle, Self& sender, Receiver receiver)
      : Handle(std::move(handle)), to_tell_(std::move(receiver)) {
#if ROLLCALL_CAF_0
    key_ = {sender->ctrl()->id(), Handle::id().request_id().integer_value()};
#else
    // This handle hides its number, but an actor numbers its requests consecutively.
    auto& actor = static_cast<caf::local_actor&>(*sender->ctrl()->get());
    const auto next = actor.new_request_id(caf::message_priority::normal);
    key_ = {actor.id(), next.request_id().integer_value() - 1};
#endif
  }
  /// A copy counts as a use.
  change_response(const change_response& other) : Handle(other.used()) {}
  // NOLINTNEXTLINE(bugprone-unhandled-self-assignment,cert-oop54-cpp): it only copies the handle
  change_response& operator=(const change_response& other) {
    Handle::operator=(other.used());
    return *this;
  }
  ~change_response() {
    if (to_tell_) detail::note_ignored_reply(to_tell_, key_);
  }

  template <class... Handlers>
  void then(Handlers... handlers) const {
    used().then(std::move(handlers)...);
  }
  template <class... Handlers>
  void await(Handlers... handlers) const {
    used().await(std::move(handlers)...);
  }
#if ROLLCALL_CAF_0
  caf::message_id id() const noexcept { return used().id(); }
#else
  auto as_observable() const { return used().as_observable(); }
  auto as_single() const { return used().as_single(); }
#endif

private:
  Handle used() const noexcept {
    to_tell_ = Receiver{};
    return *this;
  }

  mutable Receiver to_tell_; ///< It is empty once the handle is used.
  request_key key_;
};

/// Returns the handle itself, unless an event-based actor has sent a change to a tracker.
template <class Message, class Self, class Receiver, class Handle>
auto watch_response(Self& self, const Receiver& receiver, Handle handle) {
  constexpr bool is_event_based = requires { self->quit(); };
  constexpr bool is_change = with_change_messages<message_list>::has<Message>;
  if constexpr (is_event_based && is_change && one_of<Receiver, tracker, tracker_actor>)
    return change_response<Handle, Receiver>{std::move(handle), self, receiver};
  else
    return handle;
}

} // namespace rollcall::detail

// Requests from an actor, in a spelling that compiles on CAF 0.17 and on CAF 1.x.
//
//     rollcall::send_request(self, lobby, rollcall::track_msg{self->address(), "room:1", "ada"})
//         .then([](const rollcall::track_reply& reply) { ... },
//               [](const caf::error& error) { ... });
//
// With a `caf::scoped_actor`, write `.receive` in place of `.then`.
#pragma once

#include "rollcall/tracker.hpp"

#include <algorithm>
#include <chrono>
#include <type_traits>
#include <utility>

namespace rollcall {

namespace detail {

/// At the message's own timeout the tracker still replies, so the request must last longer.
template <class Message>
millis request_timeout_for([[maybe_unused]] const Message& x) {
  constexpr std::uint64_t max_ms = millis{std::chrono::hours{24}}.count();
  constexpr std::chrono::seconds for_the_reply{5};
  if constexpr (one_of<Message, ready_msg, sync_msg, ask_msg, ask_any_msg, ask_all_msg>)
    return millis{std::min(x.timeout_ms, max_ms)} + for_the_reply;
  else
    return for_the_reply;
}

/// Returns a placeholder for a tracker that has no actor any more. It rejects each request.
shard_actor placeholder_for(caf::actor_system&, const tracker&);

} // namespace detail

/// Sends a request, and returns CAF's handle for the response. `receiver` is the handle of any
/// actor, or a `tracker`.
/// Unlike CAF 1.1's own `request`, it stays fast when many actors have a request pending.
template <class Self, class Receiver, class Message, class Timeout = std::chrono::seconds>
[[nodiscard]] auto send_request(Self&& self, const Receiver& receiver, Message message,
                                Timeout timeout) {
  if constexpr (std::is_same_v<Receiver, tracker>) {
    auto shard_or_tracker = receiver.actor_for(message);
    if (!shard_or_tracker) shard_or_tracker = detail::placeholder_for(self->system(), receiver);
    return compat::request(self, shard_or_tracker, timeout, std::move(message));
  } else {
    return compat::request(self, receiver, timeout, std::move(message));
  }
}

/// The same with a timeout of 5 s, plus the `timeout_ms` of a message of rollcall that has one.
template <class Self, class Receiver, class Message>
[[nodiscard]] auto send_request(Self&& self, const Receiver& receiver, Message message) {
  const auto timeout = detail::request_timeout_for(message);
  return rollcall::send_request(self, receiver, std::move(message), timeout);
}

} // namespace rollcall

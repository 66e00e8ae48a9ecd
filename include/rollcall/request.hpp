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

/// Sends a request, and returns CAF's handle for the response. `receiver` is the handle of any
/// actor, or a `tracker`. For a message that only the `extended` handle has, it uses that handle.
/// Unlike CAF 1.1's own `request`, it stays fast when many actors have a request pending.
template <class Self, class Receiver, class Message, class Timeout = std::chrono::seconds>
auto send_request(Self&& self, const Receiver& receiver, Message message,
                  Timeout timeout = std::chrono::seconds{5}) {
  if constexpr (std::is_same_v<Receiver, tracker>) {
    const auto shard_or_tracker = receiver.actor_for(message);
    return compat::request(self, extended(shard_or_tracker), timeout, std::move(message));
  } else if constexpr (detail::one_of<Receiver, tracker_actor, reader_actor, node_actor>) {
    return compat::request(self, extended(receiver), timeout, std::move(message));
  } else {
    return compat::request(self, receiver, timeout, std::move(message));
  }
}

namespace detail {

/// At the message's own timeout the tracker still replies, so the request must last longer.
inline millis request_timeout_for(std::uint64_t timeout_ms) {
  constexpr std::uint64_t max_ms = millis{std::chrono::hours{24}}.count();
  return millis{std::min(timeout_ms, max_ms)} + std::chrono::seconds{5};
}

} // namespace detail

/// For these two messages, the default timeout follows their `timeout_ms`.
template <class Self, class Receiver>
auto send_request(Self&& self, const Receiver& receiver, const ask_any_msg& message) {
  return rollcall::send_request(self, receiver, message,
                                detail::request_timeout_for(message.timeout_ms));
}
template <class Self, class Receiver>
auto send_request(Self&& self, const Receiver& receiver, const ask_all_msg& message) {
  return rollcall::send_request(self, receiver, message,
                                detail::request_timeout_for(message.timeout_ms));
}

} // namespace rollcall

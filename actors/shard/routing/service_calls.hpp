// What the handles of a `service` and `own_presence::retire` ask of a shard. These calls never
// leave the process, so they have no type ID.
#pragma once

#include "rollcall/messages.hpp"
#include "rollcall/service.hpp"

namespace rollcall::actors {

/// An `ask_any_msg` that says how to choose the key -> ask_reply.
struct service_ask : ask_any_msg {
  detail::service_choice how = detail::service_choice::any;
  std::string key{};      ///< The key, or the ID.
  bool is_request = true; ///< Otherwise its sender learns of no error, and cannot try again.
};

/// Replies once the asks that this actor has got so far have ended, and their replies have arrived.
struct await_answers_msg {
  std::uint64_t actor = 0;
};

} // namespace rollcall::actors

// Requests that their sender repeats after an overload.
//
// An overload has the same error code as a full topic, `limit_reached`, and programs rely on that.
// So a sender that must tell them apart sets a bit in the ID of its request, and then gets
// `not_delivered` for a limit that passes by itself.
#pragma once

#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/error.hpp"

#include <cstdint>

namespace rollcall::actors {

/// It lies below the bits of numbered requests, and far above the IDs that CAF counts up.
inline constexpr std::uint64_t repeatable_bit = compat::numbered >> 3;

inline caf::message_id new_repeatable_id(caf::local_actor& self) {
  const auto plain = self.new_request_id(caf::message_priority::normal);
  return caf::message_id{plain.integer_value() | repeatable_bit};
}

/// Only `own_presence` sends such requests.
inline bool is_repeatable(caf::message_id request) noexcept {
  return (request.integer_value() & (compat::numbered | repeatable_bit)) == repeatable_bit;
}

/// Returns the error for a request that a busy or starting receiver rejects.
inline caf::error temporary_refusal(caf::message_id request, const caf::error& why) {
  if (!is_repeatable(request) || code_of(why) != errc::limit_reached) return why;
  return make_error(errc::not_delivered, text_of(why));
}

} // namespace rollcall::actors

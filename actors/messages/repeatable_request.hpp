// Requests that their sender repeats after an overload.
//
// An overload has the same error code as a full topic, `limit_reached`, and programs rely on that.
// So a sender that must tell them apart sets a bit in the ID of its request, and then gets
// `not_delivered` for a limit that passes by itself.
#pragma once

#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/error.hpp"

#include <atomic>
#include <cstdint>
#include <functional>

namespace rollcall::actors {

/// It lies below the bits of numbered requests, and far above the IDs that CAF counts up.
inline constexpr std::uint64_t repeatable_bit = compat::numbered >> 3;

/// Any thread may call it.
inline caf::message_id new_repeatable_id() {
  static std::atomic<std::uint64_t> count{0};
  return caf::make_message_id(++count | repeatable_bit);
}

/// Learns the result of such a request in the shard's thread, once the reply is in the mailbox.
using reply_notice =
    std::function<void(const caf::actor_addr& sender, caf::message_id, const caf::error&)>;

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

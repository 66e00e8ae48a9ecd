// The kinds of messages in a shard's mailbox.
//
// Messages of one kind cost about the same, which lets the `load_shedder` estimate a backlog.
// Consecutive messages of one kind share an `open_batch`, which any other kind ends.
#pragma once

#include "rollcall/messages.hpp"

#include <cstdint>

namespace rollcall::actors {

enum class work_kind : std::uint8_t {
  track,
  exit,
  dispatch,
  change,      ///< Any other change of a presence that a user asks for.
  query,       ///< Any other call.
  internal,    ///< Timers, tasks, and the input of the peers.
  bookkeeping, ///< It is frequent and does not use the presences, so it ends no batch.
};
inline constexpr std::size_t work_kinds = static_cast<std::size_t>(work_kind::bookkeeping) + 1;

template <class Message, class Content>
bool consists_of(const Content& content) {
#if ROLLCALL_CAF_0
  return content.template match_elements<Message>();
#else // `match_elements` would call `memcmp`.
  const auto types = content.types();
  return types.size() == 1 && types[0] == caf::type_id_v<Message>;
#endif
}

} // namespace rollcall::actors

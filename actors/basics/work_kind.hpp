// The kinds of messages in a shard's mailbox.
//
// Messages of one kind cost about the same, which lets the `load_shedder` estimate a backlog.
// Consecutive tracks, exits and dispatches form a batch, which any other kind ends.
#pragma once

#include "rollcall/messages.hpp"

#include <cstdint>

namespace rollcall::actors {

enum class work_kind : std::uint8_t {
  track,
  exit,
  dispatch,
  change,      ///< Any other call that causes a diff.
  query,       ///< Any other call.
  internal,    ///< Timers, tasks, and the input of the peers.
  bookkeeping, ///< It is frequent and does not use the presences, so it ends no batch.
};
inline constexpr std::size_t work_kinds = static_cast<std::size_t>(work_kind::bookkeeping) + 1;

template <class... Messages>
struct message_set {
  template <class Message>
  static constexpr bool has = (std::is_same_v<Message, Messages> || ...);
  template <class Content>
  static bool matches(const Content& content) {
#if ROLLCALL_CAF_0
    return (content.template match_elements<Messages>() || ...);
#else // `match_elements` would call `memcmp` for each type.
    const auto types = content.types();
    return types.size() == 1 && ((types[0] == caf::type_id_v<Messages>) || ...);
#endif
  }
};
template <class Message, class Content>
bool consists_of(const Content& content) {
  return message_set<Message>::matches(content);
}

using change_messages =
    message_set<update_msg, untrack_msg, track_msg, track_many_msg, track_lease_msg,
                update_with_msg, update_pid_msg, update_lease_msg, untrack_pid_msg,
                untrack_lease_msg, claim_msg, claim_since_msg>;
using dispatch_messages = message_set<dispatch_msg, ask_msg, dispatch_key_msg, dispatch_except_msg,
                                      ask_any_msg, ask_all_msg>;
/// Their timeouts include the wait in the mailbox.
using ask_messages = message_set<ask_msg, ask_any_msg, ask_all_msg>;

/// The kind of a call that has that message. Its reply cannot wait for a batch of tracks.
template <class Message>
inline constexpr work_kind kind_of_call = dispatch_messages::has<Message> ? work_kind::dispatch
                                          : change_messages::has<Message> ? work_kind::change
                                                                          : work_kind::query;

} // namespace rollcall::actors

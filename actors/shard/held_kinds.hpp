// Says which row of the table in held_calls.hpp applies to each message.
#pragma once

#include "actors/messages/access.hpp"
#include "actors/messages/operations.hpp"
#include "actors/messages/remote_list.hpp"
#include "actors/shard/held_calls.hpp"
#include "actors/shard/routing/service_calls.hpp"

#include <optional>

namespace rollcall::actors {

/// Replies when the first states that the shard has begun to copy are sent.
struct await_states_msg {};

/// Returns nothing if the message never waits.
template <class Message>
constexpr std::optional<held_calls::kind> held_kind_of() {
  using kind = held_calls::kind;
  using detail::one_of;
  constexpr auto row = row_of<Message>;
  if (one_of<Message, list_msg, get_by_key_msg, count_msg, page_msg, dirty_list_msg, topics_msg,
             snapshot_msg>)
    return kind::query;
  if (row.is_ask) return one_of<Message, ask_msg> ? kind::ask : kind::topic_ask;
  if (row.is_message) return kind::dispatch;
  if (row.kind == work_kind::track || one_of<Message, track_many_msg, track_piece, track_lease_msg>)
    return kind::track;
  if (row.kind == work_kind::change || one_of<Message, untrack_actor_msg>) return kind::change;
  if (one_of<Message, add_subscription>) return kind::subscription;
  if (one_of<Message, sync_msg>) return kind::sync;
  if (one_of<Message, find_lease_msg, info_msg>) return kind::ordered;
  return std::nullopt;
}

/// The same for a message whose kind depends on its fields. Requires that it can wait.
template <class Message>
held_calls::kind held_kind_of(const Message& /*call*/) {
  constexpr auto result = *held_kind_of<Message>();
  return result;
}
inline held_calls::kind held_kind_of(const dispatch_msg& call) {
  return call.local ? held_calls::kind::local_dispatch : held_calls::kind::dispatch;
}
inline held_calls::kind held_kind_of(const service_ask& call) {
  return call.how == detail::service_choice::by_key ? held_calls::kind::ask
                                                    : held_calls::kind::topic_ask;
}

/// Returns the memory that a message owns, apart from its topic and its content.
template <class Message>
std::size_t fields_size_of(const Message& call) {
  std::size_t bytes = 0;
  if constexpr (requires { call.key; }) bytes += call.key.size();
  if constexpr (requires { call.after; }) bytes += call.after.size();
  if constexpr (requires { call.meta; }) bytes += call.meta.bytes().size();
  if constexpr (requires { call.request; }) bytes += call.request.text.size();
  if constexpr (requires { call.keys; })
    for (const auto& key : call.keys) bytes += sizeof key + key.size();
  return bytes;
}

} // namespace rollcall::actors

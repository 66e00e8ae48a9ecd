// Sends an operation to a shard as a call, which needs no sending actor.
#pragma once

#include "actors/shard/shard.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

namespace rollcall::actors {

/// An operation on its way to a shard. It hides the types of the message and the reply, so the code
/// that carries it is compiled once, and not for each of about 50 messages.
struct shard_call {
  /// Is called at most once: inside the shard, or with the reason why the call cannot reach it.
  std::function<void(const expected<shard*>&)> run;
  work_kind kind = work_kind::query;
  /// Only an `idle_query` has it. If it returns true, it has taken the place of `run`.
  std::function<bool(idle_queries&)> try_answer{};
};

/// Who has made a call. See `held_calls::call`.
struct call_origin {
  std::uint64_t sender = 0;
  std::uint64_t author = 0;
};

/// Requires the caller's thread, since the author is the actor that is running in it.
call_origin origin_of_call(const tracker_state&, std::uint64_t sender = 0);

/// Returns a call that sets `result`. If the shard dies with the call in its mailbox, the result is
/// `timed_out`: as after a timeout, the caller cannot know whether the operation took place. A
/// track counts as any other change, since its reply cannot wait for a batch of tracks.
template <class Reply, class Message>
shard_call make_shard_call(call_origin from, Message&& operation,
                           const std::shared_ptr<call_result<Reply>>& result) {
  constexpr auto row = row_of<std::remove_cvref_t<Message>>;
  std::function<bool(idle_queries&)> try_answer;
  if constexpr (idle_query<std::remove_cvref_t<Message>>)
    try_answer = [operation, result](idle_queries& by) {
      return by.try_answer(operation, *result);
    };
  return {[message = std::forward<Message>(operation),
           caller = thread_caller<Reply>{shared_reply{to_result<Reply>{result, errc::timed_out}},
                                         row.is_ask ? steady_now() : millis{0}, from.sender, false,
                                         from.author}](const expected<shard*>& receiver) {
            if (!receiver) return caller.reply(receiver.error());
            if (!caller.progress().begins()) return;
            (*receiver)->handle_call(message, caller);
          },
          row.kind == work_kind::track ? work_kind::change : row.kind, std::move(try_answer)};
}

void call_shard(const inner_shard& receiver, shard_call);
void call_shard(const tracker_state& shards, std::size_t number, shard_call);
/// If the shard exits before it has begun the call, its successor gets it ahead of all later calls.
void call_shard_or_successor(const std::shared_ptr<tracker_state>&, std::size_t number, shard_call);
/// Sends the call once the shards have started. Any shard may reject a lease with a wrong number.
void send_after_start(tracker_state& where, std::size_t number, shard_call&&);

} // namespace rollcall::actors

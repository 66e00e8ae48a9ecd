// Sends an operation to a shard as a call, which needs no sending actor.
#pragma once

#include "actors/basics/call.hpp"
#include "actors/directory/pool.hpp"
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
};

/// Returns a call that sets `result`. If the shard dies with the call in its mailbox, the result is
/// `timed_out`: as after a timeout, the caller cannot know whether the operation took place.
template <class Reply, class Message>
shard_call make_shard_call(Message&& operation, const std::shared_ptr<call_result<Reply>>& result) {
  constexpr bool is_ask = ask_messages::has<std::remove_cvref_t<Message>>;
  return {[message = std::forward<Message>(operation), sent = is_ask ? steady_now() : millis{0},
           reply = ticket<Reply>{result, errc::timed_out}](const expected<shard*>& receiver) {
            if (!receiver) return reply.result().fail(receiver.error());
            if (!reply.result().begins()) return;
            auto& self = **receiver;
            if (is_ask) self.begin_ask(sent);
            auto& order = self.diff_order();
            order.before_call(message);
            if constexpr (requires { self.handle(message); }) {
              auto done = self.handle(message);
              self.end_batch(); // readers see a track before its reply
              // Without `ends`, a caller at its deadline still waits for this result.
              if (order.may_hold()) return order.in_order<Reply>(reply)(std::move(done));
              reply.result().set(std::move(done));
            } else if constexpr (std::is_same_v<std::remove_cvref_t<Message>, add_subscription>) {
              self.handle(message, reply); // The shard acts on what the router then decides.
            } else {
              self.handle(message, order.in_order<Reply>(reply));
            }
            reply.result().ends();
          },
          kind_of_call<std::remove_cvref_t<Message>>};
}

void call_shard(const inner_shard& receiver, shard_call);
void call_shard(const pool& shards, std::size_t number, shard_call);

} // namespace rollcall::actors

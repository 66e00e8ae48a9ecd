// Sends an operation to a shard as a call, which needs no sending actor.
#pragma once

#include "actors/basics/call.hpp"
#include "actors/directory/pool.hpp"
#include "actors/shard/shard.hpp"

#include <cstddef>
#include <memory>
#include <utility>

namespace rollcall::actors {

/// Runs the operation in that shard, and sets `result`. If the shard dies with the call in its
/// mailbox, the result is `timed_out`: as after a timeout, the caller cannot know whether the
/// operation took place.
template <class Reply, class Message>
void call_shard(const inner_shard& receiver, Message message,
                const std::shared_ptr<call_result<Reply>>& result) {
  call<shard>(
      receiver, result, errc::timed_out,
      [message = std::move(message)](shard& self, const ticket<Reply>& reply) {
        if constexpr (requires { self.handle(message); }) {
          auto done = self.handle(message);
          self.settle(); // readers see a track before its reply
          reply(std::move(done));
        } else {
          self.handle(message, reply);
        }
      },
      kind_of_call<Message>);
}

template <class Reply, class Message>
void call_shard(const pool& shards, std::size_t number, Message message,
                const std::shared_ptr<call_result<Reply>>& result) {
  shards.with_shard(
      number, [message = std::move(message), result](const expected<inner_shard>& to) mutable {
        if (!to) return result->set(to.error());
        call_shard(*to, std::move(message), result);
      });
}

} // namespace rollcall::actors

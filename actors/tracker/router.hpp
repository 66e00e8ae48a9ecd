// The one route from a request to the shards, for messages, blocking calls and `async` alike.
//
// It runs in the sender's thread, and has put the request into the mailbox of each shard that it
// concerns when it returns. So every shard gets one sender's requests in the order of sending.
//
// Thread-safety: any thread. Replies come in the thread of a shard, or at once.
#pragma once

#include "actors/tracker/shard_call.hpp"

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

namespace rollcall::actors {

/// A request that concerns several shards, or the tracker as a whole.
class tracker_request {
public:
  /// `sender` is null for a function call. Requires the caller's thread, even if the request is
  /// routed later.
  explicit tracker_request(std::shared_ptr<tracker_state> shards,
                           caf::strong_actor_ptr sender = nullptr)
      : home_(std::move(shards)),
        sender_(std::move(sender)),
        origin_(origin_of_call(*home_, sender_ ? sender_->id() : 0)) {}
  /// For a request that was sent to one shard's own handle.
  void confine_to(std::size_t number, inner_shard handle) {
    only_shard_ = number;
    only_handle_ = std::move(handle);
  }

  /// Follows the message's row in operations.hpp.
  template <class Reply, class Message>
  void route(const Message&, const reply_to<Reply>&) const;
  /// `follower` is null for an ordinary subscriber. See `subscription_claim` for it and `interval`.
  void subscribe(subscribe_msg, std::shared_ptr<follower_handle>, const reply_to<subscribe_reply>&,
                 millis interval = {}) const;

private:
  void send(const sync_msg&, const reply_to<sync_reply>&) const;
  void send(const renew_msg&, const reply_to<renew_reply>&) const;
  void send(const subscribe_msg&, const reply_to<subscribe_reply>&) const;
  void send(const unsubscribe_msg&, const reply_to<void>&) const;
  void send(const observe_msg&, const reply_to<void>&) const;
  void send(const ready_msg&, const reply_to<void>&) const;
  void send(const permdown_msg&, const reply_to<void>& reply) const { stop(true, reply); }
  void send(const stop_msg&, const reply_to<void>& reply) const { stop(false, reply); }

  std::vector<std::size_t> shards(std::optional<std::size_t> only = {}) const;
  template <class Reply>
  std::shared_ptr<call_result<Reply>> result_for(reply_to<Reply>) const;
  template <class Reply, class Message>
  void ask(std::size_t shard, Message, reply_to<Reply>) const;
  template <class Message, class Reply>
  void ask_all(const Message&, const reply_to<Reply>&, std::optional<std::size_t> only = {}) const;
  caller sender() const { return {{}, origin_.sender}; }
  void decide(subscription_claim&, const expected<void>& taken,
              const reply_to<subscribe_reply>&) const;
  void await_first_states(const reply_to<void>&) const;
  void stop(bool permdown, const reply_to<void>&) const;

  std::shared_ptr<tracker_state> home_;
  cluster::held_actor sender_;
  call_origin origin_;
  std::optional<std::size_t> only_shard_;
  inner_shard only_handle_;
};

/// Routes a message that was sent to `self`. Requires that the tracker has started.
using message_route = void (*)(const std::shared_ptr<tracker_state>&, caf::abstract_actor& self,
                               caf::mailbox_element_ptr);
/// Returns null if the message is not an operation of a tracker.
message_route find_route(caf::mailbox_element&);

/// Routes a `subscribe_msg` or an `unsubscribe_msg` that was sent to a shard's own handle.
void route_subscription(const std::shared_ptr<tracker_state>&, std::size_t number,
                        const inner_shard& self, caf::mailbox_element_ptr);

} // namespace rollcall::actors

// Decides how long the diffs of followers wait, and keeps all else that the shard sends in order
// with them.
//
// In a room whose members all follow it, a message for each change would cost the square of its
// size. So in a crowd, the changes that have waited in the mailbox together travel in one diff. A
// reply must follow the diff of its change and its receiver's earlier messages, so it may wait.
//
// Thread-safety: none.
#pragma once

#include "actors/basics/call.hpp"
#include "actors/subscriptions/follower_feed.hpp"
#include "rollcall/format.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace rollcall::actors {

class follower_batch {
public:
  follower_batch(caf::local_actor& self, subscriber_feed& sender, follower_feed& followers)
      : self_(self), sender_(sender), followers_(followers) {}

  /// Call it before each message. The diffs from now on precede the reply to that message.
  void begin_message(const caf::strong_actor_ptr& sender) noexcept {
    message_begins_ = followers_.additions();
    caller_ = sender ? sender->id() : 0;
  }
  /// The sender of the current message, or 0. CAF 0.17 forgets it when it makes a promise.
  std::uint64_t caller() const noexcept { return caller_; }
  /// Returns true if a reply may have to wait.
  bool holds_replies() const noexcept { return followers_.is_open() || !held_.empty(); }
  bool has_work() const { return !held_.empty() || followers_.has_work(); }
  /// Call it after each message while it has work. Returns true if the batch must end now, although
  /// further messages wait.
  bool is_due(std::chrono::microseconds message_began, std::chrono::microseconds now);

  /// Calls `send` now or at the end of the batch. `actor` is its receiver, or 0 for a thread.
  void send_in_order(std::uint64_t actor, std::function<void()> send);
  /// Returns a function that passes the reply to the current message to `send_reply`.
  template <class Reply>
  reply_to<Reply> in_order(reply_to<Reply> reply) {
    return [this, actor = caller_, to = std::move(reply)](expected<Reply> result) {
      if (!holds_replies()) return to(std::move(result));
      send_reply(actor, std::move(result), to);
    };
  }
  /// An error, or the result of a message, tells who is present. No newer diff may overtake it.
  template <class Reply, class Send>
  void send_reply(std::uint64_t actor, expected<Reply> result, Send to) {
    const bool can_get_stale =
        !result || detail::one_of<Reply, ask_reply, ask_all_reply, dispatch_reply, resolve_reply>;
    send_in_order(actor, [to, held = std::move(result)]() mutable { to(std::move(held)); });
    if (can_get_stale && actor != 0) end_for(actor);
  }

  /// Sends all diffs, and then all replies.
  void end();
  /// The same, and serves followers that wait.
  void end_and_serve();
  /// Call it before the actor is sent another message. It sends only what must precede that.
  void end_for(std::uint64_t actor) {
    if (holds_replies()) release(actor);
  }

private:
  struct held_reply {
    std::function<void()> send; ///< Is null once it has been sent.
    std::size_t from, to;       ///< The additions that must be flushed first.
  };

  void release(std::uint64_t actor);
  void release_replies();

  caf::local_actor& self_;
  subscriber_feed& sender_;
  follower_feed& followers_;
  std::vector<held_reply> held_;
  std::multimap<std::uint64_t, std::size_t> held_by_actor_; ///< Its values are indexes of `held_`.
  std::size_t message_begins_ = 0;
  std::uint64_t caller_ = 0;
  std::optional<std::chrono::microseconds> began_;
};

} // namespace rollcall::actors

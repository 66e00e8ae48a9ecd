// Keeps a shard's replies and messages in order with its diffs.
#pragma once

#include "actors/messages/call.hpp"
#include "actors/messages/operations.hpp"
#include "actors/messages/repeatable_request.hpp"
#include "actors/subscriptions/follower_feed.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// Invariant:
///
/// 1. Each actor gets a shard's diffs, replies and messages in the order of that shard's mailbox.
/// 2. When a shard sends a reply or a message, it has sent every follower the changes before it.
///
/// If 1,000 users enter and follow a room, a diff for each join would take 500,000 messages. So
/// first diffs and the changes of a crowd wait until the shard has handled its backlog, which is
/// one **batch**. Calls are carried out at once, but their output waits in one queue, each with the
/// tick at which it was made. At the end of the batch, each follower gets its changes up to its own
/// first output. The queue is then sent in order, and after each element its receiver gets the
/// changes up to its next one.
///
/// A first diff stands for the changes before it. Thousands of newcomers cannot each have a copy of
/// the room, so they may share one from a later moment of the batch, which precedes their output.
///
/// It reads no clock. Thread-safety: none.
class follower_batch final : private subscriber_feed::order {
public:
  /// Stands for a thread or an anonymous sender.
  static constexpr std::uint64_t unknown_caller = 0;

  follower_batch(const limits&, subscriber_feed& sender, follower_feed&);

  /// The diffs from now on count as sent at this running time.
  void set_time(cluster::instant now) noexcept { now_ = now; }
  /// An `own_presence` keeps its replies to itself, so they need no place among its actor's diffs.
  void before_message(const caf::strong_actor_ptr& sender, caf::message_id id = {}) noexcept {
    caller_ = sender && !is_repeatable(id) ? sender->id() : unknown_caller;
  }
  /// The same for a call that was held.
  void set_caller(std::uint64_t actor) noexcept { caller_ = actor; }
  /// The sender of the current message. CAF 0.17 forgets it when it makes a promise.
  std::uint64_t caller() const noexcept { return caller_; }
  /// Ends the batch. Nothing is held from now on.
  void before_exit();

  // -- output

  /// If it returns false, all output can be sent directly.
  bool may_hold() const noexcept {
    return is_open() || (followers_.has_newcomers() && !is_direct_);
  }
  /// Sends any output but a diff in order, now or later. `list_bytes` is the memory of its list.
  void send_message(std::uint64_t actor, action, std::size_t list_bytes = 0);
  /// Returns a function that does that with the reply to the current call.
  template <class Reply>
  reply_to<Reply> in_order(reply_to<Reply> reply) {
    if (!followers_.subscriptions().has_followers() && !may_hold()) return reply;
    return [this, actor = caller_, to = std::move(reply)](expected<Reply> result) {
      if (!may_hold()) return to(std::move(result));
      std::size_t bytes = 0;
      if constexpr (has_size<Reply>) bytes = result ? size_of(*result).in_memory : 0;
      action deliver = [to, x = std::move(result)]() mutable { to(std::move(x)); };
      send_message(actor, std::move(deliver), bytes);
    };
  }

  // -- the end of the batch

  bool has_work() const { return !held_.empty() || followers_.has_work(); }
  /// Call it after each message while it has work. Returns true if it is time for `end_and_serve`,
  /// although further messages wait.
  bool must_end(std::chrono::microseconds message_began, std::chrono::microseconds now);
  /// Sends all diffs and all output. A crowd stays one for the rest of the backlog.
  void end();
  /// The same at the end of a backlog. It also serves followers that wait for a copy.
  void end_and_serve();
  /// Call it before output that cannot wait in the queue.
  void end_for(std::uint64_t actor);
  /// Call it after each diff.
  void end_if_full();

private:
  struct output {
    std::uint64_t actor;
    action send;
    tick made;
    tick next = last_tick; ///< That of the actor's next output.
  };
  struct receiver {
    tick first;                        ///< That of its first output.
    std::size_t last;                  ///< The index of its last output.
    subscriber_credit::bounds diffs{}; ///< Those among its output.
  };

  bool is_open() const noexcept {
    return (followers_.has_unsent() || !held_.empty()) && !is_direct_;
  }
  bool must_wait(std::uint64_t actor) const override;
  void hold_diff(std::uint64_t actor, action, std::size_t bytes) override;
  receiver& hold(std::uint64_t actor, action, std::size_t bytes);
  std::chrono::microseconds time_limit() const noexcept;

  const limits& limits_;
  subscriber_feed& sender_;
  follower_feed& followers_;
  bool is_direct_ = false; ///< Is set while the batch ends, and after the exit.
  bool ends_within_backlog_ = false;

  // The current message.
  std::uint64_t caller_ = unknown_caller;
  cluster::instant now_{0};

  // The batch.
  std::vector<output> held_;
  std::unordered_map<std::uint64_t, receiver> receivers_;
  std::size_t held_bytes_ = 0;
  bool is_full_ = false;
  std::uint32_t places_ = 0; ///< The number of ticks at which output divides a follower's diff.
  std::optional<std::chrono::microseconds> began_;
  std::int64_t messages_ = 0; ///< The shard has handled that many since `began_`.
};

} // namespace rollcall::actors

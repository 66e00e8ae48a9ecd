// What a shard has begun for consecutive messages of one kind, and completes for all of them at
// once:
//
//   tracks      are published together, and then answered (track_batch.hpp)
//   exits       are untracked in one step, with one diff
//   dispatches  travel to the other nodes together; the `dispatcher` packs them
//
// The batch ends when it is full, when the messages that wait now are handled, or before a message
// of another kind. So a message sees the effects of all earlier ones, and the peers get changes and
// dispatches in the order of the mailbox.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/callers.hpp"
#include "actors/shard/routing/dispatcher.hpp"
#include "actors/shard/track_batch.hpp"

namespace rollcall::actors {

class open_batch {
public:
  open_batch(caf::scheduled_actor& self, shard_timers& timers, follower_batch& followers)
      : self_(self), timers_(timers), followers_(followers) {}
  /// Both must exist until `drop_tracks`.
  void start(cluster::shard_driver& driver, dispatcher& dispatches) {
    driver_ = &driver;
    dispatches_ = &dispatches;
  }

  work_kind kind() const noexcept { return kind_; }
  bool has_tracks() const noexcept { return !tracks_.empty(); }
  void before_message(work_kind);
  /// A rejected step may still have actions, such as a flush that was due. It ends the batch, so
  /// that the replies to earlier tracks precede its error.
  void add_track(cluster::actions&&, const meta&);
  void add_exit(std::uint64_t actor);

  /// The reply to a track by message joins the batch.
  void reply(message_caller<track_reply>&, expected<track_reply>&&);
  /// Any other reply ends it, so that readers see a change before its caller hears of it.
  template <class Caller, class Reply>
  void reply(Caller& to, expected<Reply>&& result) {
    end();
    reply_in_order(to, std::move(result));
  }

  void end();
  /// Tracks that are not published yet fail if the shard exits.
  void drop_tracks() { tracks_.clear(); }

private:
  template <class Caller, class Reply>
  void reply_in_order(Caller& to, expected<Reply>&& result) {
    if (followers_.may_hold() && to.takes_reply(std::is_void_v<Reply> && result))
      return followers_.in_order<Reply>(to.reply_later())(std::move(result));
    to.reply(std::move(result));
  }
  void end_now_or_soon(bool is_full);
  void publish(std::span<unpublished_step>);

  caf::scheduled_actor& self_;
  shard_timers& timers_;
  follower_batch& followers_;
  cluster::shard_driver* driver_ = nullptr;
  dispatcher* dispatches_ = nullptr;

  work_kind kind_ = work_kind::query; ///< Only a batch of this kind can be open.
  track_batch tracks_;
  std::vector<std::uint64_t> exits_;
};

} // namespace rollcall::actors

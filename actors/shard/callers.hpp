// The two kinds of callers of a shard. `shard::handle_call` needs only these members of either:
//
//   sent          when the call was made; only an ask knows that
//   sender_id     the actor that has made the call, or 0
//   blocks        a thread waits for the reply
//   for_later     returns a caller that outlives the current message
//   is_anonymous  nobody learns of an error
//   takes_reply   somebody gets the reply
//   reply         replies at once, which is cheapest
//   reply_later   returns a function that replies
//   has_returned  the reply may take long, so a caller at its deadline need not wait for it
#pragma once

#include "actors/state/tracker_state.hpp"
#include "cluster/runtime/library_turn.hpp"

namespace rollcall::actors {

/// Returns the error for a call whose shard has exited. Unless the tracker has stopped, the caller
/// cannot know whether its operation has taken place.
inline errc why_unanswered(const tracker_state* home) {
  return home != nullptr && home->ended() != errc::none ? home->ended() : errc::timed_out;
}

/// A blocking call, `async`, or the router.
template <class Reply>
struct thread_caller {
  shared_reply<to_result<Reply>> pending;
  cluster::instant sent;
  std::uint64_t sender = 0;   ///< The actor whose message has been turned into this call.
  bool has_no_sender = false; ///< It stands for an anonymous message.
  std::uint64_t author = 0;   ///< See `held_calls::call`.

  call_progress& progress() const { return *pending.receiver().result; }
  std::uint64_t sender_id() const { return sender; }
  bool blocks() const { return pending.receiver().result->is_awaited(); }
  thread_caller for_later() const {
    has_returned();
    return *this;
  }
  bool is_anonymous() const { return has_no_sender; }
  static bool takes_reply(bool /*is_empty*/ = false) { return true; }
  void reply(expected<Reply>&& result) const { pending(std::move(result)); }
  reply_to<Reply> reply_later() const { return pending; }
  void has_returned() const { progress().ends(); }
};

/// Tells an `own_presence` that it has been sent a reply. It must not outlive the tracker's state.
struct presence_notice {
  const reply_notice* to = nullptr; ///< It is null for any other caller.
  caf::actor_addr sender{};
  caf::message_id request{};

  void operator()(const caf::error& why) const {
    if (to != nullptr) (*to)(sender, request, why);
  }
};

/// The sender of the message that the shard is handling.
template <class Reply>
struct message_caller {
  caf::local_actor& self;
  const std::shared_ptr<tracker_state>& tracker;
  cluster::instant sent;
  caf::result<Reply> handler_result = caf::delegated<Reply>{};

  std::uint64_t sender_id() const { return is_anonymous() ? 0 : self.current_sender()->id(); }
  static bool blocks() { return false; }
  thread_caller<Reply> for_later() const {
    const auto sender = sender_id();
    const bool is_request = self.current_mailbox_element()->mid.is_request();
    reply_to<Reply> done = [](const expected<Reply>& /*unread*/) {};
    if (takes_reply() && (is_request || !std::is_void_v<Reply>)) {
      done = reply_later();
    } else if (sender != 0) { // It gets only an error, and a promise would also send a success.
      done = [from = caf::strong_actor_ptr{self.ctrl()},
              to = cluster::held_actor{self.current_sender()}](const expected<Reply>& reply) {
        if (reply) return;
        to->get()->enqueue(compat::make_element(from, caf::make_message_id(), reply.error()),
                           nullptr);
      };
    }
    const auto result = std::make_shared<call_result<Reply>>(std::move(done));
    return {shared_reply{to_result<Reply>{result, errc::timed_out}}, sent, sender, sender == 0};
  }
  bool is_anonymous() const { return !self.current_mailbox_element()->sender; }
  /// Only a request gets an empty reply, but a promise of CAF 0.17 would always send one.
  bool takes_reply(bool is_empty = false) const {
    const auto& call = *self.current_mailbox_element();
    if (is_empty && !call.mid.is_request()) return false;
#if ROLLCALL_CAF_0
    if (!call.stages.empty()) return true;
#endif
    return call.sender != nullptr;
  }
  void reply(expected<Reply>&& result) {
    if (is_own_presence()) return reply_later()(std::move(result));
    handler_result = result_of(std::move(result));
  }
  reply_to<Reply> reply_later() const {
    if (!is_own_presence()) return promise();
    const auto tell = notice();
    return [to = promise(), tell](expected<Reply> result) { // The promise keeps the tracker.
      const auto why = result ? caf::error{} : result.error();
      to(std::move(result));
      tell(why);
    };
  }
  static void has_returned() {}

  bool is_own_presence() const {
    if constexpr (!detail::one_of<Reply, track_reply, update_reply, void>) return false;
    return is_repeatable(self.current_mailbox_element()->mid) && !is_anonymous();
  }
  /// Call it before a promise is made, which takes the sender out of the message on CAF 0.17.
  presence_notice notice() const {
    if (!is_own_presence()) return {};
    const auto& call = *self.current_mailbox_element();
    return {&tracker->on_repeatable_reply, call.sender->address(), call.mid};
  }
  reply_to<Reply> promise() const {
    const auto reason = [home = tracker] { return why_unanswered(home.get()); };
    return shared_reply{to_promise<Reply, decltype(reason)>{self, reason}};
  }
};

} // namespace rollcall::actors

// The two kinds of callers of a shard. `shard::handle_call` needs only these members of either:
//
//   sent          when the call was made; only an ask knows that
//   is_anonymous  nobody learns of an error
//   takes_reply   somebody gets the reply
//   reply         replies at once, which is cheapest
//   reply_later   returns a function that replies
//   has_returned  the reply may take long, so a caller at its deadline need not wait for it
#pragma once

#include "actors/state/tracker_state.hpp"
#include "cluster/runtime/library_turn.hpp"

namespace rollcall::actors {

/// A blocking call, `async`, or the router.
template <class Reply>
struct thread_caller {
  ticket<Reply> receipt;
  cluster::instant sent;

  static bool is_anonymous() { return false; }
  static bool takes_reply(bool /*is_empty*/ = false) { return true; }
  void reply(expected<Reply>&& result) const { receipt.result().set(std::move(result)); }
  reply_to<Reply> reply_later() const { return receipt; }
  void has_returned() const { receipt.result().ends(); }
};

/// The sender of the message that the shard is handling.
template <class Reply>
struct message_caller {
  caf::local_actor& self;
  const std::shared_ptr<tracker_state>& tracker;
  cluster::instant sent;
  caf::result<Reply> handler_result = caf::delegated<Reply>{};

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
  void reply(expected<Reply>&& result) { handler_result = result_of(std::move(result)); }
  /// A promise may have the last reference to its caller, so keep this one for longer. Take it
  /// first, since a promise of CAF 0.17 takes the sender out of the message.
  cluster::held_actor hold() const { return self.current_sender(); }
  auto make_promise() const { return compat::make_promise<Reply>(&self); }
  reply_to<Reply> reply_later() const {
    auto caller = hold();
    const auto broken = [home = tracker] {
      return home->ended() != errc::none ? home->ended() : errc::timed_out;
    };
    return deliver_to<Reply>(make_promise(), broken, std::move(caller));
  }
  static void has_returned() {}
};

} // namespace rollcall::actors

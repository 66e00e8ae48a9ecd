// Sends states and diffs to the subscribers of a shard, as far as their credit allows.
//
// Each message is a request. CAF responds when the subscriber has handled it, and this
// acknowledgement returns the credit. A subscriber without credit misses diffs, and gets the state
// again when it has caught up. `subscriber_credit` makes these decisions.
//
// `follower_feed` decides what followers get, and sends it through this class.
//
// While each subscriber handles a diff before the next one, acknowledgements do not wake the shard.
// The next diff takes them.
//
// Thread-safety: none, except for `collect_ack`.
#pragma once

#include "actors/messages/request_sender.hpp"
#include "actors/subscriptions/long_copies.hpp"
#include "actors/subscriptions/subscription_table.hpp"
#include "cluster/runtime/library_turn.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::actors {

// What the router asks of a shard.
struct add_subscription {
  cluster::held_actor held; ///< It outlives the handle in the request.
  subscribe_msg request;
  std::shared_ptr<const subscription_claim> claim;
};
/// The claim is no longer pending.
struct activate_subscription {
  std::uint64_t key = 0;
};
struct remove_subscription {
  std::uint64_t key = 0;
};

class subscriber_feed {
public:
  /// Keeps states and diffs in order with the shard's other output.
  class order {
  public:
    using action = std::move_only_function<void()>;
    virtual bool must_wait(std::uint64_t actor) const = 0;
    /// `bytes` is what the diff takes of the actor's credit.
    virtual void hold_diff(std::uint64_t actor, action, std::size_t bytes) = 0;

  protected:
    ~order() = default;
  };

  /// `self` sends the messages. A state of more than `limits::batch` presences becomes a job of
  /// `copies`, which the caller must run. `on_acks` must arrange for a later call of `take_acks`.
  subscriber_feed(caf::local_actor& self, std::uint32_t shard, const limits&, subscription_table&,
                  long_copies& copies, std::function<void()> on_acks);

  void set_order(order& keeper) noexcept { order_ = &keeper; }
  /// Starts to serve this table, and sends its state to the subscribers that exist already.
  void open(const crdt::presence_table&);

  /// Adds the subscriber, whose state and diffs are held back until `settle`. Returns false if its
  /// key is in use.
  bool add(subscriber);
  /// Sends what was held back if the claim is confirmed. Returns false if it is cancelled.
  bool settle(std::uint64_t subscription);
  void remove(std::uint64_t subscription);

  /// Returns true if a subscriber wants one of these changes. Before `open`, none does.
  bool wants(const crdt::changes&) const;
  /// Sends each subscriber the topics of the diff that it wants.
  void send_diff(const shared_diff&, millis now,
                 const subscription_table::follower_sink& = nullptr);

  /// Returns the credit of the collected responses. Call it before a series of the next three.
  void begin_sending(millis now);
  /// Returns false if the diff is not sent now.
  bool offer(subscriber&, const shared_diff&, std::size_t bytes);
  /// Sends it without regard to credit. `bytes` is 0 for a diff in place of a state.
  void send_anyway(subscriber&, const shared_diff&, std::size_t bytes);
  /// Sends a diff that takes no credit, since an earlier one was offered with the bytes of both.
  void send_rest(subscriber&, const shared_diff&);

  /// How far the slowest subscribers are behind.
  struct backlog {
    std::size_t diffs = 0;
    millis wait{0}; ///< The time until a diff was acknowledged, if others were waiting behind it.
  };
  /// Returns the highest values since the last call.
  backlog take_backlog() noexcept { return std::exchange(backlog_, {}); }

  /// Collects the response to the numbered request. If the result is true, the caller must
  /// arrange for a call of `take_acks`.
  bool collect_ack(std::uint64_t number) { return acks_.add(number); }
  /// Returns who has got the numbered request, unless it is acknowledged or the subscription has
  /// ended.
  const subscriber* receiver_of(std::uint64_t number);
  /// Returns the credit for all collected responses. The result lists the subscriptions that
  /// have missed diffs and are ready for `resync`.
  std::vector<std::uint64_t> take_acks(millis now);
  /// Sends the state again. Requires that all changes of the table were sent as diffs.
  void resync(std::uint64_t subscription);
  std::uint64_t resyncs() const noexcept { return resyncs_; }

private:
  /// A message that its subscriber has not acknowledged yet.
  struct in_flight {
    std::uint64_t subscription;
    /// Is 0 for a state, and for a diff in its place. Is empty if it has taken no credit.
    std::optional<std::size_t> bytes;
    millis sent;
  };

  void return_credit(millis now);
  void await_acks();
  void send_state(subscriber&);
  void send_presences(subscriber&, std::vector<presence>);
  std::vector<presence_list> begin_copy(subscriber&);
  void finish_state(std::uint64_t subscription, std::vector<presence>);
  template <class Message>
  void send(subscriber&, std::optional<std::size_t> bytes, Message);

  request_sender sender_;
  std::uint32_t shard_;
  const limits& limits_;
  subscription_table& subscriptions_;
  long_copies& copies_;
  std::function<void()> on_acks_;
  order* order_ = nullptr;
  const crdt::presence_table* table_ = nullptr;
  std::unordered_map<std::uint64_t, in_flight> in_flight_; ///< The key is the request's number.
  std::size_t prune_at_ = 0; ///< The size of `in_flight_` at which it is pruned next.
  std::uint64_t sent_ = 0;
  std::uint64_t resyncs_ = 0;
  backlog backlog_;
  millis now_{0}; ///< The time of the latest diff.
  answer_box acks_;
  bool awaits_acks_ = false;
  std::vector<std::uint64_t> caught_up_; ///< The next result of `take_acks`.
};

} // namespace rollcall::actors

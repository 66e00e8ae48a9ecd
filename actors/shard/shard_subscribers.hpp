// The subscribers and the followers of a shard. Each subscription is served by one of two feeds,
// and this class keeps them consistent.
//
// Thread-safety: none, except for `collect_ack`.
#pragma once

#include "actors/state/tracker_state.hpp"
#include "actors/subscriptions/follower_batch.hpp"

namespace rollcall::actors {

class shard_subscribers {
public:
  /// `on_acks` must arrange for a later call of `take_acks`, and `serve_paced_by` for one of
  /// `serve_paced`, at that steady time or earlier.
  shard_subscribers(caf::local_actor& self, const tracker_state&, std::uint32_t number,
                    subscription_table&, long_copies&, std::function<void()> on_acks,
                    std::function<void(millis)> serve_paced_by);

  /// Starts to serve this table. Existing subscribers get its state, and followers `since_restart`.
  void open(const crdt::presence_table&, diff since_restart);
  /// Lets followers have their first diffs.
  void set_ready() { followers_.set_ready(); }
  void forget_copies() { followers_.forget_copies(); }
  /// Sends the diffs of `follow_every` that are due.
  void serve_paced();
  /// Sends all that followers have not had yet. Call it after the last change.
  void stop();

  /// The subscriber gets nothing until `activate`.
  void add(const add_subscription&, const caf::actor_addr& who);
  /// Returns false if the subscription is cancelled.
  bool activate(std::uint64_t subscription);
  void remove(std::uint64_t subscription);

  bool empty() const noexcept { return table_.empty(); }
  bool wants_first_and_last() const noexcept { return table_.wants_first_and_last(); }
  bool wants(const crdt::changes& changes) const { return feed_.wants(changes); }
  void send_diff(const shared_diff&, bool is_from_peer);
  /// The changes after a broadcast share no diff with those before it.
  void before_broadcast(std::string_view topic) { followers_.cut(topic); }
  /// Keeps the shard's other messages in order with the diffs.
  follower_batch& followers_batch() noexcept { return followers_batch_; }
  /// Gives that batch the running time, and returns it.
  cluster::instant tell_time();

  // See `subscriber_feed` for these four.
  const subscriber* receiver_of(std::uint64_t number) { return feed_.receiver_of(number); }
  bool collect_ack(std::uint64_t number) { return feed_.collect_ack(number); }
  std::vector<std::uint64_t> take_acks(cluster::instant now) { return feed_.take_acks(now); }
  subscriber_feed::backlog take_backlog() noexcept { return feed_.take_backlog(); }
  /// Lets a follower have what it has missed. Returns false for a subscriber, who needs `resync`.
  bool catch_up(std::uint64_t subscription);
  /// Sends the state again. Requires that all changes of the table were sent as diffs.
  void resync(std::uint64_t subscription);
  std::uint64_t resyncs() const noexcept { return feed_.resyncs() + combined_diffs_; }

private:
  void log_slow_subscriber() const;

  const tracker_state& tracker_;
  subscription_table& table_;
  subscriber_feed feed_;
  follower_feed followers_;
  follower_batch followers_batch_;
  std::uint64_t combined_diffs_ = 0;
};

} // namespace rollcall::actors

// The actor behind a `reader_actor`: it passes queries on to its tracker and rejects all else.
// If a list must cross a cluster link, the reader encodes it itself (remote_list.hpp).
//
// It also serves every subscriber in another process. It subscribes in that actor's place, passes
// states and diffs on, and answers the shard when the subscriber has answered. So the credit is the
// same as for a local subscriber, and no handle of a shard leaves the process.
//
// What it sends over a link of the cluster passes through the node's `link_pacer`.
#pragma once

#include "actors/state/tracker_state.hpp"
#include "cluster/caf/write_queue.hpp"
#include "cluster/runtime/own_threads.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

namespace rollcall::actors {

class reader : public cluster::on_own_threads<caf::event_based_actor>,
               public cluster::paced_sender {
public:
  /// Each query can cost a copy of a topic, so a client that never waits must be told to.
  static constexpr std::size_t max_open_queries = 65'536;

  reader(caf::actor_config&, const std::shared_ptr<tracker_state>&);

  /// Returns true if the tracker must hand this message to its reader, since it involves an actor
  /// of another process.
  static bool is_responsible_for(caf::mailbox_element&, const caf::node_id& own_node);
  /// Takes such a message. One that is not a read goes on to the shards, in its turn.
  static void take_from_tracker(const reader_actor&, tracker_state&, caf::mailbox_element_ptr);

  const char* name() const override { return "rollcall.reader"; }
  using on_own_threads::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr, compat::executor*) override;
  caf::behavior make_behavior() override;
  void on_exit() override;
  void remove_subscription(std::uint64_t key);

private:
  /// The sender of a request that has no response yet.
  struct requester {
    cluster::held_actor sender;
    caf::message_id id;
  };
  /// A request that was passed on to the tracker.
  struct query {
    requester from;
    std::uint64_t subscription = 0; ///< set if the request subscribes
    std::uint64_t id = 0;           ///< that the caller knows it by
    bool reuses_id = false;         ///< messages with that ID may still be on their way to the link
    bool awaits_readiness = false;
  };
  /// A state or a diff for a subscriber, or a piece of one.
  struct delivery {
    caf::message content;
    std::size_t bytes = 0;
    requester shard; ///< set in the last piece: the response returns the shard's credit
    std::vector<std::shared_ptr<void>> ready_requests{}; ///< each goes on with its last copy
  };
  struct subscription {
    subscription_ids::claim_ptr claim;
    bool first_and_last = false;
    caf::actor_addr subscriber;
    caf::strong_actor_ptr proxy; ///< CAF drops the proxy of a remote actor that nobody holds
    std::optional<std::size_t> max_message_bytes; ///< set if a cluster link leads to it
    std::deque<delivery> waiting{};
    std::size_t bytes_in_flight = 0;
    std::set<std::uint64_t> in_flight{}; ///< keys of `deliveries_`
  };
  struct sent_delivery {
    std::uint64_t subscription = 0;
    std::size_t bytes = 0;
    requester shard;
    /// The content while it waits for its cluster link. It is dropped with the subscription.
    std::shared_ptr<caf::message> paced{};
  };
  struct watched_subscriber {
    std::shared_ptr<void> watch;
    std::set<std::uint64_t> subscriptions;
  };

  template <class Receive>
  compat::enqueued receive_later(caf::mailbox_element_ptr, Receive);
  void receive(caf::mailbox_element_ptr, bool may_write);
  void respond(const requester&, caf::message);
  void respond_in_turn(const requester&, caf::message);
  void respond_over_link(const requester&, caf::message, std::size_t bytes);
  void reject(const requester&, caf::error);
  void ask_tracker(query, caf::message);
  void ask_for_snapshot(const requester&, const std::string& topic);
  void take_snapshot(std::uint64_t number, const expected<presence_list>&);
  void take_response(std::uint64_t number, caf::message);
  std::optional<std::size_t> link_limit_of(const caf::strong_actor_ptr&) const;
  /// Requires a tracker with a node. Returns null if one of them has stopped.
  caf::actor node_actor_handle() const;

  caller caller_of(const requester&) const;
  void ask_after_states(const requester&, const caf::message&);
  void subscribe(const requester&, subscribe_msg);
  void add_subscription(const requester&, subscribe_msg,
                        const expected<subscription_ids::claim_ptr>&);
  void unsubscribe(const requester&, std::uint64_t id);
  void remove_subscriber(const caf::actor_addr&);
  void pass_on(const requester& shard, state_msg);
  void pass_on(const requester& shard, const diff_msg&);
  void send_waiting(std::uint64_t key, subscription&);

  const std::weak_ptr<tracker_state> home_;
  std::uint64_t last_request_ = 0;
  std::unordered_map<std::uint64_t, query> queries_;              ///< by request number
  std::unordered_map<std::uint64_t, sent_delivery> deliveries_;   ///< by request number
  std::unordered_map<std::uint64_t, subscription> subscriptions_; ///< by their id in the shards
  const std::shared_ptr<subscription_ids> ids_;
  std::size_t delayed_queries_ = 0; ///< that wait in `delivery::ready_requests`
  std::map<caf::actor_addr, watched_subscriber> subscribers_;
};

} // namespace rollcall::actors

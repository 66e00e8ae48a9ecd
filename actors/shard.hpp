// The actor of a shard: mailbox -> gossip::step -> actions. Corresponds to the GenServer of
// Phoenix.Tracker.
//
// Decides nothing about the protocol.
//   shard.cpp            messages, start and end, steps, timers, endpoint
//   shard_operations.cpp operations on presences of actors and leases, and the ends of both
//   shard_feed.cpp       handler, subscribers and the journal
//   shard_dispatch.cpp   messages to tracked actors, and their handles
//
// Thread-safety: none; handles one message at a time, in one of our own threads.
#pragma once

#include "actors/access.hpp"
#include "cluster/gossip/diff_builder.hpp"
#include "actors/handler_host.hpp"
#include "actors/journal.hpp"
#include "actors/long_copies.hpp"
#include "actors/notices.hpp"
#include "actors/pool.hpp"
#include "actors/subscription_table.hpp"
#include "base/free_memory.hpp"
#include "runtime/own_threads.hpp"
#include "cluster/gossip/gossip.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

namespace rollcall::actors {

class shard : public cluster::on_own_threads<inner_shard::base> {
public:
  /// Called at the end of on_exit; after it the shard accesses no shared state.
  using farewell = std::function<void(const caf::actor_addr&)>;

  shard(caf::actor_config&, std::shared_ptr<pool>, std::uint32_t number, farewell = nullptr);
  ~shard() override;

  const char* name() const override { return "rollcall.shard"; }
  behavior_type make_behavior() override;
  void on_exit() override;
  using on_own_threads::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr, compat::executor*) override;

  // -- start and end ----------------------------------------------------------
  /// Runs the handler's init, takes over the presences of the life before, and publishes
  /// itself. Reports before the handler's `ok_then` runs. If the result is not ok, it quits.
  void start(const std::function<void(init_result)>& report);
  void stop(bool bye);
  /// The endpoint of the node ended, or was replaced: see cluster_node.cpp.
  void endpoint_changed();

  // -- operations: a function for each message of the interface -----------------------
  // All of these run inside a message_scope. Those with an `answer` may call it later.

  /// The track is published, reported and answered by `release_tracks`.
  expected<track_reply> handle(const track_msg&);
  void release_tracks();
  expected<track_many_reply> handle(const track_many_msg&);
  expected<update_reply> handle(const update_msg&);
  expected<update_reply> handle(const update_with_msg&);
  expected<update_reply> handle(const update_pid_msg&);
  expected<void> handle(const untrack_msg&);
  expected<void> handle(const untrack_pid_msg&);
  /// Answers when all presences of the actor are gone.
  void handle(const untrack_actor_msg&, const reply_to<void>& answer);
  expected<void> handle(const damage&);

  expected<lease_reply> handle(const track_lease_msg&);
  expected<renew_reply> handle(const renew_msg&);
  expected<update_reply> handle(const update_lease_msg&);
  expected<void> handle(const untrack_lease_msg&);
  expected<presences_reply> handle(const find_lease_msg&);
  /// The tracks are published, reported and answered by `release_tracks`.
  expected<lease_changes_reply> handle(const lease_changes&);

  void handle(const list_msg&, const reply_to<presences_reply>& answer);
  void handle(const get_by_key_msg&, const reply_to<presences_reply>& answer);
  void handle(const dirty_list_msg&, const reply_to<presences_reply>& answer);
  expected<count_reply> handle(const count_msg&);
  expected<topics_reply> handle(const topics_msg&);
  expected<replicas_reply> handle(const replicas_msg&);
  expected<replica_infos> handle(const replica_infos_msg&);
  expected<stats_reply> handle(const stats_msg&);
  expected<why_reply> handle(const why_msg&);

  /// Resolves pids of this node and others.
  void handle(const resolve_msg&, const reply_to<resolve_reply>& answer);
  void handle(const dispatch_msg&, const reply_to<dispatch_reply>& answer);

  expected<subscribe_reply> handle(const subscribe_msg&);
  expected<void> handle(const unsubscribe_msg&);
  expected<void> handle(const observe_msg&);
  expected<void> handle(const info_msg&);

  /// Answers when all linked peers have heard of the drain, or have had time to.
  void handle(const drain_msg&, const reply_to<void>& answer);
  expected<void> handle(const permdown_msg&);
  expected<void> handle(const stop_msg&);

private:
  // shard.cpp
  errc closed() const noexcept; ///< why operations are refused now; else none
  /// The scope of the handling of one message. At its begin, actors that ended before are
  /// untracked, and held tracks released. At its end, the time is counted. Nested scopes do
  /// nothing.
  class message_scope {
  public:
    enum class begin : bool { releases, holds }; ///< held tracks are released, or kept
    explicit message_scope(shard&, begin = begin::releases);
    ~message_scope();
    message_scope(const message_scope&) = delete;
    message_scope& operator=(const message_scope&) = delete;

  private:
    shard& self_;
    std::chrono::steady_clock::time_point began_{};
    bool outermost_;
  };
  /// The handler of a message of the interface: it runs in a `message_scope`, and the message stops
  /// the timeout that the handler's `init` asked for.
  template <class Reply, class Message>
  auto handler_of(caf::result<Reply> (*signature)(Message));
  template <class... Signatures>
  behavior_type behavior_of(const compat::interface<Signatures...>&);
  caf::result<track_reply> track_with_others(const track_msg&);
  void restore();
  void restore(const presence_view&);
  std::shared_ptr<crdt::presence_table> table() const;
  inner_shard self() { return inner_shard{this}; }

  // shard_operations.cpp
  /// A presence of this shard that a message names by its actor, by its pid, or by its lease.
  struct target {
    errc refused = errc::none; ///< why it may not be changed; else `what` is valid until it changes
    crdt::identity what{};
  };
  target own(const caf::actor_addr&, std::string_view topic, std::string_view key) const;
  target own(const pid&, std::string_view topic, std::string_view key) const;
  target own(const lease&) const;
  expected<update_reply> update(const target&, const meta&);
  expected<void> untrack(const target&);
  caf::error refuse_track(errc, std::string text = {});
  errc refused_name(std::string_view topic, std::string_view key) const noexcept;
  errc refused_meta(const meta&) const noexcept;
  caf::error refused_by(cluster::actions, const crdt::birth& what = {});
  caf::error reached(std::string_view limit) const;

  /// A track that was carried out, but not published, reported and answered yet.
  struct held_track {
    cluster::actions todo;
    meta data;
    track_reply answer{};
    std::optional<caf::typed_response_promise<track_reply>> promise{}; ///< of a message
  };
  /// Tracks it in the machine, and holds it until `release_tracks`.
  expected<ref> track(const cluster::op_track&, const meta&);
  void fail_tracks(errc);

  expected<lease_reply> hold(const track_lease_msg&); ///< until `release_tracks`
  void arm_lease_timer();
  void end_leases();
  bool restore_lease(const presence_view&); ///< returns false if it is not a lease
  void forget_lease(std::uint64_t actor);   ///< if it has no presence

  void watch_tracked(const caf::actor_addr&);
  void watch_subscriber(const caf::actor_addr&);
  void unwatch_tracked(std::uint64_t actor); ///< if it has no presence
  void unwatch_subscriber(const caf::actor_addr&);
  void ended(const caf::actor_addr&);
  void untrack_ended();

  void copy(presence_list, const reply_to<presences_reply>& answer);
  void go_on_copying();
  std::vector<replica_state> replicas() const;
  tracker_stats stats() const;

  // shard_dispatch.cpp
  std::size_t hand_out(const std::unordered_set<std::uint64_t>& actors, const caf::message&);
  void hand_out(const cluster::message_for_topic&);
  /// Returns the handles of actors that this life tracks; null for others.
  std::vector<caf::strong_actor_ptr> find(const std::vector<cluster::actor_number>&) const;

  // shard_feed.cpp: the journal
  bool journals() const noexcept { return journal_.enabled() || pool_->journal() != nullptr; }
  void set_wall_clock();
  void journal_changes(const cluster::actions&);
  void journal_report(const cluster::report&, cluster::instant steady);

  // shard.cpp: steps
  cluster::actions step(const cluster::event&);
  void step_and_carry_out(const cluster::event&);
  /// `known`: the meta of the operation, if it had one.
  void carry_out(cluster::actions, const meta* known = nullptr);
  void answer_drains();
  void handle(timer_msg);
  void set_timer(timer, millis delay);
  void set_flush(std::optional<cluster::instant> at);
  void tick();
  void look_whether_awaited();
  void attach_to_endpoint();
  void hear(const cluster::frame_received&);
  void hear(const cluster::link_changed&);
  void happened(const cluster::replica_event&);
  void emit(tracker_event_kind, std::string text, replica_id = {});

  // shard_feed.cpp
  void feed(const cluster::report&, const meta* known);
  void tell(const crdt::changes&, const meta* known, bool subscribers);
  void feed_together();
  bool subscribers_want(const crdt::changes&) const;
  void feed_subscribers();
  void expect(const cluster::actions&);
  bool wants_first_and_last() const noexcept;
  void failed(const handler_host::failure&);
  void heard(const info&);
  void deliver(subscriber&, const shared_diff&);
  void send_state(subscriber&);
  void state_made(std::uint64_t id, expected<std::vector<presence>>);
  void tell_state(subscriber&, std::vector<presence>);
  template <class Message>
  void send_to(subscriber&, const caf::strong_actor_ptr&, std::size_t bytes, Message);
  void take_answers();
  void drop_subscription(std::uint64_t id);

  struct watch {
    compat::monitor_token token;
    bool tracked = false;
    std::uint32_t subscriptions = 0;
    bool idle() const noexcept { return !tracked && subscriptions == 0; }
  };
  watch& watched(const caf::actor_addr&);
  void unwatch_if_unused(std::uint64_t actor);

  farewell farewell_;
  std::shared_ptr<pool> pool_;
  const std::uint32_t number_;
  std::shared_ptr<shard_memory> memory_;
  caf::actor endpoint_; // may be null
  handler_host handler_;
  journal journal_;
  std::optional<cluster::gossip> machine_;
  diff_builder diffs_;
  first_and_last counts_;
  bool counting_ = false;       ///< `counts_` is used for the actions carried out now
  bool handler_counts_ = false; ///< the handler wants first and last
  compat::down_handler on_down_;
  std::vector<held_track> held_, released_;
  bool releasing_ = false;
  crdt::changes together_;                           ///< of the tracks that are released now
  std::unordered_map<std::uint64_t, watch> watches_; // local actors, by id
  std::size_t idle_watches_ = 0;                     // of those, how many are not in use
  std::vector<std::pair<std::uint64_t, reply_to<void>>> untracking_;
  std::vector<reply_to<void>> drains_;     // that wait for the peers
  std::vector<std::uint64_t> ended_;       // ended actors that are not untracked yet
  std::vector<std::uint64_t> unreachable_; // subscriptions whose actor has ended
  /// Messages to subscribers that are not answered yet, by number.
  struct unanswered {
    std::uint64_t subscription;
    std::size_t bytes;
  };
  std::unordered_map<std::uint64_t, unanswered> unanswered_;
  std::size_t look_for_orphans_at_ = 1024;
  std::uint64_t last_sent_ = 0;
  answer_box answers_;
  std::uint64_t generations_[9] = {}; // by timer
  std::optional<cluster::instant> leases_at_;
  std::pair<shared_diff, std::size_t> measured_; // the diff that is being delivered, and its bytes
  std::optional<cluster::instant> wake_at_;
  cluster::instant next_tick_{0};
  std::optional<cluster::instant> awaited_since_; ///< the end of the actor system, in vain
  bool awaited_told_ = false;
  memory_watch memory_held_;
  long_copies copies_;
  bool copying_ = false;
  bool proceeding_ = false;
  bool something_came_ = false; // since the handler asked for a timeout in its init
  bool restoring_ = false;      // subscribers will get the state
  bool stopped_ = false;
  bool over_ = false;            // on_exit has finished
  bool telling_failure_ = false; // the handler is getting its own failure as an event
  bool in_turn_ = false;
  tracker_stats own_counts_; ///< of this life: busy times, refused tracks
  // Causes of changes, for the journal.
  struct origin {
    story_cause cause = story_cause::operation;
    std::string from{};
  } through_;
  struct hearing {
    cluster::instant at{0}; ///< the last frame
    bool link_lost = false;
  };
  std::unordered_map<std::string, hearing> heard_; ///< by node
  struct silence {
    std::int64_t heard_ms = 0;
    bool link_lost = false;
    bool forgotten = false; ///< permdown
  };
  std::unordered_map<std::string, silence> silences_; ///< for nodes that are down
  std::int64_t wall_offset_ms_ = 0;
  std::uint64_t handler_failures_ = 0;
  std::uint64_t resyncs_ = 0;
};

} // namespace rollcall::actors

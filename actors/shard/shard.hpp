// The actor of a shard. It mirrors the GenServer `Phoenix.Tracker.Shard`, and shard.cpp has its
// callbacks:
//
//   Phoenix.Tracker.Shard           shard
//   init                            start
//   handle_call                     handle(track_msg), ...
//   handle_info(:heartbeat)         heartbeat
//   handle_info({:pub, ...})        take_arrivals
//   handle_info({:EXIT, ...})       on(actor_exited)
//   report_diff                     report
//   terminate                       stop
//
// shard_operations.cpp has the calls that Phoenix lacks.
// shard_behavior.cpp connects all of them to CAF's mailbox.
//
// The shard decides nothing about the protocol. It passes each event to the driver of the state
// machine (`cluster::shard_driver`), and carries out the resulting actions.
//
// Thread-safety: none. The shard handles one message at a time.
#pragma once

#include "actors/basics/access.hpp"
#include "actors/basics/clock.hpp"
#include "actors/basics/notices.hpp"
#include "actors/basics/open_requests.hpp"
#include "actors/basics/shard_timers.hpp"
#include "actors/directory/pool.hpp"
#include "actors/mailbox/arrival_times.hpp"
#include "actors/mailbox/load_shedder.hpp"
#include "actors/mailbox/mailbox_bypass.hpp"
#include "actors/memory/shard_memory.hpp"
#include "actors/memory/shard_restart.hpp"
#include "actors/reports/late_replies.hpp"
#include "actors/reports/shard_reporter.hpp"
#include "actors/reports/shard_subscribers.hpp"
#include "actors/reports/track_batch.hpp"
#include "actors/requests/shard_drains.hpp"
#include "actors/shard/shard_parts.hpp"
#include "actors/subscriptions/long_copies.hpp"
#include "base/free_memory.hpp"
#include "base/log_throttle.hpp"
#include "cluster/gossip/gossip.hpp"
#include "cluster/runtime/own_threads.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::actors {

class shard : public cluster::on_own_threads<inner_shard::base>, private cluster::shard_host {
public:
  /// Is called at the end of `on_exit`. After it, the shard accesses no shared state.
  using farewell = std::function<void(const caf::actor_addr&)>;
  /// What a shard gets from its supervisor.
  struct setup {
    std::shared_ptr<shard_memory> memory;
    farewell on_exited;
    subscription_router route_subscription;
  };

  shard(caf::actor_config&, std::shared_ptr<pool>, std::uint32_t number, setup);
  ~shard() override;

  const char* name() const override { return "rollcall.shard"; }
  behavior_type make_behavior() override;
  void on_exit() override;
  using on_own_threads::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr, compat::executor*) override;

  /// Runs the handler's `init`, takes over the presences of the previous incarnation, and makes
  /// the shard reachable. `started` is called before the handler's `ok_then`. If the result is not
  /// ok, the shard quits.
  void start(const std::function<void(init_result)>& started);
  /// With `bye`, the peers drop this shard's presences at once.
  void stop(bool bye);
  /// Call it when the node's endpoint has exited or was replaced.
  void endpoint_changed();

  // -- calls: one function for each message of the interface --------------------------
  // Call them only while the shard handles a message. Those with a `reply_to` may reply later.

  /// These four leave their tracks in the batch, for `end_batch`.
  expected<track_reply> handle(const track_msg&);
  expected<track_reply> handle(const claim_msg&);
  expected<track_reply> handle(const claim_since_msg&);
  expected<lease_changes_reply> handle(const lease_changes&);
  expected<lease_reply> handle(const track_lease_msg&);
  /// Ends the open batch of tracks, updates, exits or dispatches.
  void end_batch();
  /// It must be told of each call before `handle`, and replies go through it.
  follower_batch& diff_order() noexcept { return subscribers_.diff_order(); }

  expected<track_many_reply> handle(const track_many_msg&);
  expected<update_reply> handle(const update_msg&);
  expected<update_reply> handle(const update_with_msg&);
  expected<update_reply> handle(const update_pid_msg&);
  expected<void> handle(const untrack_msg&);
  expected<void> handle(const untrack_pid_msg&);
  /// Replies when all presences of the actor are gone.
  void handle(const untrack_actor_msg&, const reply_to<void>&);
  expected<void> handle(const damage&);

  expected<renew_reply> handle(const renew_msg&);
  expected<update_reply> handle(const update_lease_msg&);
  expected<void> handle(const untrack_lease_msg&);
  expected<presences_reply> handle(const find_lease_msg&);

  void handle(const list_msg&, const reply_to<presences_reply>&);
  void handle(const get_by_key_msg&, const reply_to<presences_reply>&);
  void handle(const dirty_list_msg&, const reply_to<presences_reply>&);
  expected<count_reply> handle(const count_msg&);
  expected<topics_reply> handle(const topics_msg&);
  expected<replicas_reply> handle(const replicas_msg&);
  expected<replica_infos> handle(const replica_infos_msg&);
  expected<stats_reply> handle(const stats_msg&);
  expected<why_reply> handle(const why_msg&);

  void handle(const resolve_msg&, const reply_to<resolve_reply>&);
  void handle(const dispatch_msg&, const reply_to<dispatch_reply>&);
  void handle(const dispatch_except_msg&, const reply_to<dispatch_reply>&);
  void handle(const dispatch_key_msg&, const reply_to<dispatch_reply>&);
  void handle(const ask_msg&, const reply_to<ask_reply>&);
  void handle(const ask_any_msg&, const reply_to<ask_reply>&);
  void handle(const ask_all_msg&, const reply_to<ask_all_reply>&);
  /// Call it before an ask is handled.
  void begin_ask(cluster::instant arrived);
  void handle(const sync_msg&, const reply_to<sync_reply>&);
  expected<void> handle(const await_turn_msg&) { return {}; }
  expected<std::string> handle(const await_drained_msg&);
  expected<std::size_t> handle(const count_leaving_msg&);

  /// The router turns `subscribe_msg` and `unsubscribe_msg` into these three.
  void handle(const add_subscription&, const reply_to<void>&);
  expected<void> handle(const activate_subscription&);
  expected<void> handle(const remove_subscription&);
  expected<void> handle(const observe_msg&);
  expected<void> handle(const info_msg&);

  /// Replies when all linked peers know of the drain, or have had time to learn of it.
  void handle(const drain_msg&, const reply_to<void>&);

private:
  enum class phase : std::uint8_t { starting, running, stopping, exited };

  /// A local presence that a call names by its actor, its pid or its lease.
  struct target {
    errc rejected = errc::none;
    crdt::identity what{}; ///< Is valid unless the call is rejected, until the presence changes.
  };

  // -- shard_behavior.cpp
  class message_scope;
  class call_scope;
  template <class Message>
  auto handle_message(const Message&);
  template <class Reply, class Message>
  auto handler_for(caf::result<Reply> (*signature)(Message));
  auto handler_for(caf::result<void> (*signature)(timer_msg));
  auto handler_for(caf::result<void> (*signature)(call_msg));
  template <class... Signatures>
  behavior_type behavior_for(const compat::interface<Signatures...>&);
  template <class Message>
  caf::result<track_reply> track_in_batch(const Message&);
  template <class Reply>
  caf::result<Reply> reply_in_order(expected<Reply>);
  caf::result<update_reply> reply_in_batch(expected<update_reply>);
  compat::enqueued enqueue_as(work_kind, caf::mailbox_element_ptr, compat::executor*);
  void send_to_self(std::optional<cluster::instant> at, timer_msg);

  // -- shard.cpp
  template <class Message>
  expected<track_reply> track_actor(const Message&, std::optional<std::uint64_t> since_us = {});
  void heartbeat();
  std::list<cluster::arrival> take_arrivals() override;
  void report(std::span<const unpublished_step>) override;
  void on(const actor_exited&);
  void shut_down(bool bye, caf::error reason);

  // -- shard_steps.cpp
  void start_machine();
  void open(const shard_restart&);
  void on_ready();
  void on(const timer_fired&);
  void on(task);
  void on(const response_arrived&);
  void attach_to_endpoint();
  void take_acks();
  void begin(work_kind, cluster::instant now);
  void finish(std::chrono::microseconds began);
  void serve_followers();
  void note_lag(cluster::instant wait, const char* what = "calls, changes or messages have waited");

  void run(const cluster::event&);
  /// The caller must commit the step. Tracks may share one commit.
  cluster::actions step(const cluster::event& event) { return memory_->driver.step(event); }
  void commit(cluster::actions, const meta* known = nullptr);
  void release_if_unused(std::uint64_t actor);
  void schedule_work();

  cluster::instant now() override { return running_now(); }
  cluster::instant frozen_time() override { return to_steady(cluster::instant{0}); }
  std::uint64_t wall_us() override { return wall_now_us(); }
  void carry_out(cluster::actions&) override;
  void deliver(const cluster::dispatch_order::released&) override;
  void wake(std::uint32_t to, cluster::wake_up) override;
  void before_step(const cluster::event&) override;
  void after_step(const cluster::event&, const cluster::actions&, cluster::instant) override;
  void on_input_reported() override { take_acks(); }
  void on_inbox_served() override;

  // -- shard_operations.cpp
  errc why_closed() const noexcept;
  bool has_caller();
  caf::error overload();
  target locate(const caf::actor_addr&, std::string_view topic, std::string_view key) const;
  target locate(const pid&, std::string_view topic, std::string_view key) const;
  target locate(const lease&) const;
  template <class Sender, class Message>
  void dispatch(Sender shard_parts::*, const Message&, const reply_to<dispatch_reply>&);
  template <class Message>
  void ask_topic(const Message&, const reply_to<reply_of<Message>>&);
  expected<ref> track(const cluster::op_track&, const meta&, bool is_claim = false,
                      std::optional<std::uint64_t> since_us = {});
  expected<lease_reply> track(const track_lease_msg&);
  expected<update_reply> update(const target&, const meta&);
  expected<void> untrack(const target&);
  caf::error reject_track(caf::error);
  caf::error error_for(errc, const crdt::birth&) const;
  caf::error limit_error(std::string_view option) const;
  void reply_with(presence_list, const reply_to<presences_reply>&);
  tracker_stats stats_without_machine() const;
  tracker_stats stats() const;
  std::size_t memory_bytes() const noexcept;

  const tracker_options& options() const noexcept { return pool_->options(); }
  // These two require that the shard has started.
  const cluster::gossip& machine() const noexcept { return parts_->machine; }
  const crdt::presence_table& table() const noexcept { return machine().state().table(); }

  // Its place in the tracker.
  std::shared_ptr<pool> pool_;
  const std::uint32_t number_;
  farewell farewell_;
  const mailbox_bypass bypass_;
  caf::actor endpoint_; ///< Is null while the node has none.
  phase phase_ = phase::starting;

  // Its state.
  std::shared_ptr<shard_memory> memory_; ///< The driver, monitors, leases and subscriptions.
  tracker_stats counters_;               ///< What the shard itself counts in this incarnation.

  // Work that waits.
  track_batch batch_;
  work_kind last_kind_ = work_kind::query; ///< Only a batch of this kind can be open.
  std::vector<std::uint64_t> exited_; ///< Actors that have exited and are still to be untracked.
  late_replies late_replies_;
  long_copies copies_;
  open_requests requests_;
  load_shedder shedder_;
  arrival_times ask_times_;
  cluster::instant ask_arrived_{0}; ///< That of the ask that is being handled.
  shard_timers timers_;
  cluster::instant next_heartbeat_{0};
  cluster::log_throttle lag_log_{load_shedder::max_wait, 1};
  memory_watch memory_watch_;

  // Those who learn of each change.
  shard_subscribers subscribers_;
  shard_reporter reporter_;

  std::optional<shard_parts> parts_; ///< Is set from `start` to `on_exit`.
};

} // namespace rollcall::actors

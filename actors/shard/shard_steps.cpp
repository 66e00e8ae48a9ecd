// What the callbacks in shard.cpp are made of: restarts, deferred work, and the steps of the state
// machine.
#include "actors/shard/clock.hpp"
#include "actors/shard/shard.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace rollcall::actors {

namespace {

/// Adds the error code and the text for people.
tracker_event explain(const cluster::replica_event& event, const pool& home, std::uint32_t shard) {
  tracker_event result{event.what, home.name(), shard, event.whose, errc::none, {}};
  if (event.what == tracker_event_kind::name_conflict) {
    result.code = errc::name_conflict;
    result.text = describe(errc::name_conflict);
  } else if (event.what == tracker_event_kind::no_room) {
    result.code = errc::limit_reached;
    result.text = "limits." + std::string{event.limit}
                  + " is reached, so some or all presences of this replica are missing here: "
                    "raise the limit";
  } else if (event.what == tracker_event_kind::clock_ahead) {
    result.text = event.whose.name == home.node_name()
                      ? "a peer rejects this node, whose start time is more than a day ahead of "
                        "the peer's clock: "
                      : "this node rejects the peer, whose start time is more than a day ahead of "
                        "this node's clock: ";
    result.text += "correct both clocks, then restart the node that was ahead";
  }
  return result;
}

/// Calls `visit` for each track in the changes: with the presences that it takes over, if any,
/// followed by its join.
template <class Visit>
void for_each_track(const crdt::changes& changes, Visit visit) {
  if (changes.size() == 1) return visit(changes);
  crdt::changes track;
  for (const auto& change : changes) {
    track.push_back(change);
    if (!change.join) continue;
    visit(track);
    track.clear();
  }
  if (!track.empty()) visit(track);
}

/// Returns what continues in the next incarnation: the totals, and the records of their histograms.
tracker_stats without_gauges(const tracker_stats& stats) {
  auto result = stats;
  for (const auto& row : counters())
    if (row.what == counter::kind::now) result.*row.member = 0;
  result.longest_busy_us = stats.longest_busy_us;
  result.longest_lag_ms = stats.longest_lag_ms;
  return result;
}

} // namespace

shard::shard(caf::actor_config& config, std::shared_ptr<pool> home, std::uint32_t number,
             setup given)
    : on_own_threads(config),
      pool_(std::move(home)),
      number_(number),
      farewell_(std::move(given.on_exited)),
      route_subscription_(given.route_subscription),
      memory_(std::move(given.memory)),
      load_(pool_->load),
      requests_(*this),
      inbound_(pool_->node_name(), pool_->name(), memory_->dropped),
      timers_([this](std::optional<cluster::instant> at, timer_msg message) {
        send_to_self(at, std::move(message));
      }),
      handler_(pool_),
      feed_(*this, number, options().limits, memory_->subscriptions, copies_),
      recorder_(options().limits, pool_->journal()) {
  pool_->shard_begins();
}

shard::~shard() {
  if (phase_ != phase::exited) pool_->shard_ends();
}

// -- start and exit --------------------------------------------------------------------

void shard::start_machine() {
  // The first heartbeat comes at a random time, so that shards do not all send at once.
  const auto now = steady_now();
  const auto spread = static_cast<std::uint64_t>(options().broadcast_period.count()) / 4;
  next_heartbeat_ = now + millis{random_below(spread)};
  machine_.emplace(replica_id{pool_->node_name(), next_incarnation()}, options(), now,
                   next_heartbeat_, wall_now_us());
  const shard_context context{*pool_, number_, *memory_, requests_, timers_, endpoint_};
  const auto run_event = [this](const cluster::event& event) {
    release_tracks();
    run(event);
  };
  dispatcher_.emplace(context, *machine_, inbound_, run_event);
  resolver_.emplace(context, machine_->state());
  syncs_.emplace(context, run_event);
  phase_ = phase::running;
  pool_->set_life(number_, machine_->self());
  recorder_.set_wall_clock(wall_now_us(), now);
  if (cluster::own_threads::of(pool_->system())->lacks_threads())
    notify({notice_level::warning, "thread_limit", errc::limit_reached, pool_->node_name(),
            pool_->name(),
            "a thread could not be started, so shards share fewer threads, or those of CAF's "
            "scheduler: raise the thread limit of the process"});
}

/// Takes over what the previous incarnation has left, and makes the shard reachable. This is done
/// in one piece, since the shard cannot serve a call before it is complete.
void shard::restore() {
  auto& monitors = memory_->monitors;
  auto& leases = memory_->leases;
  const auto old_table = pool_->read(
      number_, [](const published_shard* old) { return old != nullptr ? old->table : nullptr; });
  const auto previous = old_table ? own_presences(*old_table, memory_->publisher) : takeover{};
  for (const auto& x : previous.own) {
    const auto actor = x.actor();
    if (is_lease(actor) ? !leases.contains(actor) : !monitors.find(actor)) continue;
    const crdt::birth birth{0, x.topic(), x.key(), actor, x.meta().bytes(), x.ref(), x.prev_ref()};
    run(cluster::op_restore{birth}, {story_cause::restart});
  }
  leases.keep_only([this](std::uint64_t lease) { return table().count_of_actor(lease) != 0; });
  for (const auto actor : monitors.ids()) release_if_unused(actor);
  monitors.set_observer(address());

  // Until now, readers have seen the table of the previous incarnation.
  memory_->publisher = machine_->self();
  pool_->publish(number_, {inner_shard{this}, machine_->state().shared_table(), errc::none});
  if (const auto until = memory_->drain_until)
    run(cluster::op_drain{std::max(*until - steady_now(), cluster::instant{1})});
  feed_.open(table());
  // The previous incarnation may have exited with such a call in its mailbox.
  for (const auto key : memory_->subscriptions.ids())
    static_cast<void>(handle(settle_subscription{key}));
  schedule_work();
}

void shard::on_exit() {
  if (phase_ == phase::exited) return;
  phase_ = phase::exited;
  if (machine_) {
    dispatcher_->flush();
    memory_->before = without_gauges(stats());
  }
  if (endpoint_) compat::anon_send(endpoint_, cluster::detach_shard{pool_->name(), address()});
  endpoint_ = nullptr;
  handler_.end();

  // Unless the tracker stops, a caller cannot know whether its operation has taken place.
  const auto ended = pool_->ended();
  const auto why = ended != errc::none ? ended : errc::timed_out;
  batch_.fail(why);
  copies_.fail(why);
  requests_.clear();
  for (auto& [actor, reply] : std::exchange(untrack_replies_, {})) reply(make_error(why));
  for (auto& reply : std::exchange(drain_replies_, {})) reply(make_error(why));
  if (syncs_) syncs_->fail_all(why);
  inbound_.close(ended == errc::none);
  syncs_.reset();
  resolver_.reset();
  dispatcher_.reset();
  machine_.reset();

  pool_->shard_ends();
  // Pending timers may keep this object for a long time, and it must not keep the pool.
  memory_ = nullptr;
  pool_ = nullptr;
  if (const auto notify_exit = std::exchange(farewell_, nullptr)) notify_exit(address());
}

// -- timers and deferred work ----------- -----------------------------------------------

void shard::on(const timer_fired& fired) {
  if (!timers_.accept(fired)) return;
  catch_up();
  switch (fired.which) {
  case timer::heartbeat:
    return heartbeat();
  case timer::flush:
    return run(cluster::timer_due{});
  case timer::leases:
    if (const auto expired = memory_->leases.take_due(steady_now(), options().limits.batch);
        !expired.empty())
      run(cluster::op_actors_gone{expired});
    return schedule_work(); // The timer is due at once if more leases have expired.
  case timer::release:
    return dispatcher_->release();
  case timer::init_timeout:
    if (handler_.present()) report_failure(handler_.handle_info(info{}));
    return;
  }
}

void shard::on(task which) {
  timers_.accept(which);
  switch (which) {
  case task::catch_up:
    return catch_up();
  case task::proceed:
    catch_up();
    return run(cluster::proceed{});
  case task::copy:
    catch_up();
    copies_.step(options().limits.batch);
    return schedule_work();
  case task::free_memory:
    catch_up();
    machine_->publish(); // Each call frees a bounded amount.
    if (table().has_garbage()) timers_.post(task::free_memory);
    return;
  case task::push:
    catch_up();
    return dispatcher_->push_changes();
  case task::release:
    catch_up();
    return dispatcher_->release();
  case task::take_frames:
    return take_frames();
  case task::probe:
    return shedder_.probe_returned();
  case task::take_acks:
    // Acknowledgements are frequent, so they interrupt a batch of tracks only for a resync.
    for (const auto subscription : feed_.take_acks()) {
      catch_up();
      feed_.resync(subscription);
      notify({notice_level::warning, "slow_subscriber", errc::limit_reached, pool_->node_name(),
              pool_->name(),
              "a subscriber fell behind, and gets the state instead of the diffs that it missed: "
              "make it faster, or raise subscriber_credit and subscriber_credit_bytes for bursts"});
    }
    return schedule_work();
  }
}

/// Finishes the work that earlier messages have left in order to batch it.
void shard::catch_up() {
  release_tracks();
  if (exited_.empty()) return;
  const auto actors = std::exchange(exited_, {});
  run(cluster::op_actors_gone{actors});
}

void shard::check_load() {
  const auto verdict = shedder_.check(steady_now());
  if (verdict.send_probe) send_to_self(std::nullopt, {task::probe});
  if (verdict.log_overload)
    notify({notice_level::warning, "overloaded", errc::limit_reached, pool_->node_name(),
            pool_->name(), load_shedder::advice});
}

/// Makes sure that a message will come for the leases and the copies that wait.
void shard::schedule_work() {
  if (const auto at = memory_->leases.wake_at()) timers_.set_no_later_than(timer::leases, *at);
  if (!copies_.empty()) timers_.post(task::copy);
}

// -- the cluster -----------------------------------------------------------------------

void shard::take_frames() {
  if (frames_.empty() || phase_ != phase::running) return;
  catch_up();
  frames_.drain([this](const std::string& link, std::span<const std::string> frames) {
    const auto origin = recorder_.note_frame(link, frames.front(), steady_now());
    auto actions = step(cluster::frames_in{frames, link, wall_now_us()});
    const auto taken = actions.frames_taken;
    commit(std::move(actions), nullptr, origin);
    return taken;
  });
}

// A new endpoint has no links yet.
void shard::endpoint_changed() {
  if (phase_ != phase::running) return;
  endpoint_ = nullptr;
  take_frames();
  for (const auto& replica : machine_->replicas())
    if (replica.id.name != pool_->node_name()) run(cluster::link_down{replica.id.name});
  attach_to_endpoint();
  dispatcher_->endpoint_changed();
  syncs_->endpoint_changed();
}

void shard::attach_to_endpoint() {
  endpoint_ = pool_->endpoint();
  if (!endpoint_) return;
  const auto& o = options();
  compat::anon_send(
      endpoint_,
      cluster::attach_shard{{o.name, static_cast<std::uint32_t>(o.pool_size), o.broadcast_period,
                             o.effective_down_period(), o.permdown_period},
                            number_,
                            caf::actor_cast<caf::actor>(inner_shard{this})});
}

// -- steps of the state machine, and handle_diff ------------------------------------------

/// Passes an event to the state machine and commits the step. Does nothing unless the shard runs.
void shard::run(const cluster::event& event, step_origin origin) {
  if (phase_ == phase::running) commit(step(event), nullptr, origin);
}

/// The caller must commit the step before any step other than a track.
cluster::actions shard::step(const cluster::event& event) {
  dispatcher_->flush();
  const auto now = steady_now();
  share_rate(now);
  return machine_->step_unpublished(event, now);
}

/// The shards share their links, so the rate of the whole tracker determines how they batch. They
/// exchange their counts once per millisecond, which keeps the shared counter uncontended.
void shard::share_rate(cluster::instant now) {
  if (now == shared_.at) return;
  const auto own = machine_->local_changes();
  const auto added = own - shared_.own;
  const auto before = pool_->tracker_changes.fetch_add(added, std::memory_order_relaxed);
  machine_->count_other_changes(before - shared_.of_tracker);
  shared_ = {now, own, before + added};
}

void shard::release_tracks() {
  if (!batch_.empty())
    batch_.release([this](std::span<unpublished_step> steps) { commit(steps, {}); });
}

void shard::commit(cluster::actions actions, const meta* known, step_origin origin) {
  assert(batch_.empty());
  unpublished_step only{std::move(actions), known};
  commit({&only, 1}, origin);
}

/// Every change takes this path, in the order that the API promises: readers see it, the handler
/// gets it, the subscribers get it, and only then does the caller get its reply. No other step
/// takes place in between, since a handler can only send messages. So the reports stay valid.
void shard::commit(std::span<unpublished_step> steps, step_origin origin) {
  machine_->publish();
  const auto now = steady_now();
  for (auto& [actions, known] : steps) {
    recorder_.record(actions, machine_->state(), origin, now);
    actions.reports = reports_by_node(std::move(actions.reports));
    dispatcher_->before_report(actions);
  }
  // Only the cost of frames counts, because only that falls when the peers batch.
  const bool counts_as_load = !origin.sender.empty() && !steps.front().actions.reports.empty();
  const auto began = counts_as_load ? steady_now_us() : std::chrono::microseconds{};
  report(steps);
  const auto [messages, unanswered] = feed_.take_fanout();
  if (counts_as_load && (messages != 0 || handler_.present()))
    load_.record({began, steady_now_us(), messages, unanswered});
  for (auto& [actions, known] : steps) carry_out(std::move(actions));
}

/// Calls `handle_diff`, then feeds the subscribers. A diff is built only if somebody wants it.
void shard::report(std::span<const unpublished_step> steps) {
  const bool has_handler = handler_.present();
  if (!has_handler && memory_->subscriptions.empty()) return;

  // The table already has the changes of all steps. `counts` knows which ones are still to come.
  std::optional<first_and_last> counts;
  if (handler_.wants_first_and_last() || memory_->subscriptions.wants_first_and_last()) {
    counts.emplace();
    for (const auto& [actions, known] : steps)
      for (const auto& x : actions.reports) counts->expect(table(), x.changes);
  }
  const auto build_diff = [&](const crdt::changes& changes, const meta* known) {
    diffs_.build(table(), changes, known);
    if (counts) counts->fill_in(table(), diffs_.last());
  };
  const auto call_handler = [&](const crdt::changes& changes, const meta* known) {
    if (counts) counts->passed(table(), changes);
    if (!has_handler) return;
    build_diff(changes, known);
    report_failure(handler_.handle_diff(diffs_.last()));
  };

  if (const auto& [actions, known] = steps.front(); steps.size() == 1 && actions.tracked <= 1) {
    for (const auto& x : actions.reports) {
      call_handler(x.changes, known);
      if (!feed_.wants(x.changes)) continue;
      if (!has_handler) build_diff(x.changes, known);
      feed_.send_diff(diffs_.take());
    }
    return;
  }

  // Of several tracks, the handler gets one diff each. Subscribers get one diff for all of them.
  // Otherwise a thousand actors that enter a room at once would cause a million messages.
  crdt::changes all;
  for (const auto& one : steps)
    for (const auto& x : one.actions.reports) {
      if (has_handler || counts)
        for_each_track(x.changes, [&](const auto& track) { call_handler(track, one.known); });
      if (!memory_->subscriptions.empty())
        all.insert(all.end(), x.changes.begin(), x.changes.end());
    }
  if (!feed_.wants(all)) return;
  build_diff(all, nullptr);
  feed_.send_diff(diffs_.take());
}

/// Carries out what a step asks for besides its reports: frames, events, replies and timers.
void shard::carry_out(cluster::actions&& actions) {
  if (endpoint_)
    for (auto& frame : actions.frames)
      compat::anon_send(endpoint_, cluster::send_frame{std::move(frame.to), pool_->name(), number_,
                                                       std::move(frame.bytes)});
  if (endpoint_ && actions.report_behind)
    compat::anon_send(endpoint_,
                      cluster::shard_behind{pool_->name(), number_, machine_->peers_behind()});
  for (const auto& event : actions.events) {
    if (event.what == tracker_event_kind::reborn) pool_->set_life(number_, machine_->self());
    emit(explain(event, *pool_, number_));
  }
  dispatcher_->after_report(actions);
  syncs_->after_report(actions);
  for (const auto actor : actions.untracked) {
    release_if_unused(actor);
    while (const auto waiting = untrack_replies_.extract(actor)) waiting.mapped()({});
  }
  if (!drain_replies_.empty() && !machine_->drain_waits())
    for (auto& reply : std::exchange(drain_replies_, {})) reply({});
  timers_.set(timer::flush, actions.wake_at);
  if (actions.more) timers_.post(task::proceed);
  machine_->take_back(std::move(actions));
}

/// Removes the lease or the monitor of an actor that has no presence and no subscription left.
void shard::release_if_unused(std::uint64_t actor) {
  if (table().count_of_actor(actor) != 0) return;
  if (is_lease(actor))
    memory_->leases.remove(actor);
  else if (!memory_->subscriptions.has_actor(actor))
    memory_->monitors.remove(actor);
}

// -- events ---------------------------------------------------------------------------

void shard::emit(const tracker_event& event) {
  pool_->emit(event);
  if (handler_.present()) report_failure(handler_.handle_event(event));
}

/// Reports an exception of the handler to the observers and to the handler itself. If the handler
/// throws again, only the observers learn of that.
void shard::report_failure(const handler_host::failure& thrown) {
  if (!thrown) return;
  const auto tell_observers = [this](const std::string& text) {
    ++counters_.handler_failures;
    tracker_event event{
        tracker_event_kind::handler_failed, pool_->name(), number_, {}, errc::none, text};
    pool_->emit(event);
    return event;
  };
  const auto event = tell_observers(*thrown);
  if (!handler_.present()) return;
  if (const auto again = handler_.handle_event(event)) tell_observers(*again);
}

} // namespace rollcall::actors

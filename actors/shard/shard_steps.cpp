// What the callbacks in shard.cpp are made of: restarts, deferred work, and the steps of the state
// machine.
#include "actors/shard/clock.hpp"
#include "actors/shard/shard.hpp"
#include "crdt/slice.hpp"

#include <algorithm>
#include <cassert>
#include <set>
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
  } else if (event.is_earlier_run) {
    result.text = "a peer ignores this node, because the start time of its previous run is more "
                  "than a day ahead of this node's clock: correct the clocks";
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
      requests_(*this),
      timers_([this](std::optional<cluster::instant> at, timer_msg message) {
        send_to_self(at, std::move(message));
      }),
      handler_(pool_),
      feed_(*this, number, options().limits, memory_->subscriptions, copies_,
            [this] { timers_.post(task::take_acks); }),
      followers_(feed_, options().limits, memory_->subscriptions, copies_, [this](auto count) {
        counters_.resyncs += count;
        log_slow_subscriber();
      }) {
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
  auto& driver = memory_->driver;
  if (!driver.has_machine())
    driver.set_machine(
        {{pool_->node_name(), next_incarnation()}, options(), now, next_heartbeat_, wall_now_us()});
  machine_ = &driver.machine();
  driver.start(as_host());
  const shard_services context{*this,     *pool_,  number_, *memory_,
                               requests_, timers_, outbox_, endpoint_};
  dispatcher_.emplace(context);
  keys_.emplace(context, *this, *machine_, *dispatcher_);
  readiness_.emplace(context, [this] { on_ready(); });
  topic_asks_.emplace(context, *machine_, *dispatcher_, *keys_, *readiness_);
  resolver_.emplace(context, machine_->state());
  syncs_.emplace(context, [this](const cluster::event& event) { run(event); });
  phase_ = phase::running;
  memory_->recorder.set_wall_clock(wall_now_us(), now);
  if (cluster::own_threads::of(pool_->system())->lacks_threads())
    notify({notice_level::warning, "thread_limit", errc::limit_reached, pool_->node_name(),
            pool_->name(),
            "a thread could not be started, so shards share fewer threads, or those of CAF's "
            "scheduler: raise the thread limit of the process"});
}

std::shared_ptr<crdt::presence_table> shard::published_table() const {
  return pool_->read(
      number_, [](const published_shard* old) { return old != nullptr ? old->table : nullptr; });
}

/// Fills a new state machine with the own presences that readers have seen last, if any.
void shard::restore() {
  auto& monitors = memory_->monitors;
  auto& leases = memory_->leases;
  const auto old_table = published_table();
  const auto previous = old_table ? own_presences(*old_table, memory_->publisher) : takeover{};
  for (const auto& x : previous.own) {
    const auto actor = x.actor();
    if (is_lease(actor) ? !leases.contains(actor) : !monitors.find(actor)) continue;
    crdt::birth birth{0, x.topic(), x.key(), actor, x.meta().bytes(), x.ref(), x.prev_ref()};
    birth.rank = crdt::presence_table::rank_of(x);
    run(cluster::op_restore{birth}, {story_cause::restart});
  }
}

/// Continues with the previous actor's state machine. The new handler gets all that readers see.
void shard::take_over_machine(restart_diff& for_followers) {
  endpoint_ = pool_->endpoint();
  std::vector<std::uint64_t> gone;
  machine_->state().find(machine_->self())->living.walk(0, crdt::no_clock, [&](auto, auto record) {
    const auto actor = table().view(record).actor();
    if (!is_lease(actor) && !memory_->monitors.find(actor)) gone.push_back(actor);
    return true;
  });
  const auto commit_unreported = [this](cluster::actions actions) {
    actions.reports.clear();
    commit(std::move(actions));
  };
  const auto run_unreported = [&](const cluster::event& event) {
    auto actions = step(event);
    for_followers.note_reasons(table(), actions);
    commit_unreported(std::move(actions));
  };
  run_unreported(cluster::op_flush{}); // The last dispatch may lack its changes.
  run_unreported(cluster::op_actors_gone{gone});
  commit_unreported(step(cluster::op_restart{next_incarnation()}, {story_cause::restart}));
  for (const auto& peer : machine_->replicas())
    if (peer.status == cluster::replica_status::up && peer.id != machine_->self())
      emit(explain({tracker_event_kind::replica_up, peer.id}, *pool_, number_));
  if (handler_.present()) report_state();
}

/// Gives the handler one diff for each node in each batch of presences.
void shard::report_state() {
  std::map<std::string, diff> by_node;
  std::size_t count = 0;
  std::set<std::pair<std::string, std::string>> keys; // A key may span nodes and batches.
  const auto report_batch = [&] {
    for (auto& [node, changes] : std::exchange(by_node, {})) {
      for (auto& topic : changes)
        for (auto& x : topic.joins)
          x.first = handler_.wants_first_and_last() && keys.emplace(x.topic, x.key).second;
      report_failure(handler_.handle_diff(changes));
    }
  };
  const auto add = [&](const presence_view& x) {
    auto& changes = by_node[x.replica().name];
    if (changes.empty() || changes.back().topic != x.topic())
      changes.push_back({std::string{x.topic()}, {}, {}});
    changes.back().joins.push_back({x.to_presence()});
    if (++count % options().limits.batch == 0) report_batch();
  };
  for (const auto& [topic, size] : table().topics())
    for (const auto x : table().list(topic)) add(x);
  report_batch();
  std::ranges::for_each(table().unlisted(""), add); // Their leaves are still to come.
  report_batch();
}

/// Makes the shard reachable.
void shard::open(const restart_diff& for_followers) {
  auto& monitors = memory_->monitors;
  memory_->leases.keep_only(
      [this](std::uint64_t lease) { return table().count_of_actor(lease) != 0; });
  for (const auto actor : monitors.ids()) release_if_unused(actor);
  monitors.set_observer(address());

  pool_->set_life(number_, machine_->self());
  attach_to_endpoint();
  memory_->publisher = machine_->self();
  pool_->publish(number_, {inner_shard{this}, machine_->state().shared_table(), errc::none});
  if (const auto until = memory_->drain_until)
    run(cluster::op_drain{std::max(*until - steady_now(), cluster::instant{1})});
  feed_.open(table());
  followers_.open(table(), for_followers.finish(table(), machine_->self()));
  if (memory_->subscriptions.has_followers() && readiness_->check()) followers_.set_ready();
  // The previous incarnation may have exited with such a call in its mailbox.
  for (const auto key : memory_->subscriptions.ids())
    static_cast<void>(handle(settle_subscription{key}));
  schedule_work();
}

void shard::on_ready() {
  followers_.set_ready();
  topic_asks_->on_ready();
  schedule_work();
}

void shard::on_exit() {
  if (phase_ == phase::exited) return;
  phase_ = phase::exited;
  outbox_.end(); // `restart_diff` relies on followers knowing all that was published.
  const bool is_final = pool_->ended() != errc::none || pool_->only_shard();
  if (machine_) {
    memory_->driver.stop();
    keys_->close();
    dispatcher_->flush();
    memory_->before.dispatches_unsent += dispatcher_->unsent();
    if (memory_->driver.is_broken()) memory_->before += machine_->stats();
    if (memory_->driver.is_broken() || is_final) memory_->driver.drop_machine();
    machine_ = nullptr;
    memory_->before = without_gauges(stats());
  }
  if (is_final) {
    // The supervisor may have closed the input just before this actor was attached.
    if (endpoint_) input_->open(address(), endpoint_.address());
    input_->close();
  }
  endpoint_ = nullptr;
  handler_.end();

  // Unless the tracker stops, a caller cannot know whether its operation has taken place.
  const auto ended = pool_->ended();
  const auto why = ended != errc::none ? ended : errc::timed_out;
  update_replies_.release(*this);
  batch_.fail(why);
  copies_.fail(why);
  requests_.clear();
  for (auto& [actor, reply] : std::exchange(untrack_replies_, {})) reply(make_error(why));
  for (auto& reply : std::exchange(drain_replies_, {})) reply(make_error(why));
  if (syncs_) syncs_->fail_all(why);
  syncs_.reset();
  resolver_.reset();
  if (topic_asks_) topic_asks_->close();
  topic_asks_.reset();
  readiness_.reset();
  keys_.reset();
  dispatcher_.reset();

  pool_->shard_ends();
  // Pending timers may keep this object for a long time, and it must not keep the pool.
  memory_ = nullptr;
  pool_ = nullptr;
  if (const auto notify_exit = std::exchange(farewell_, nullptr)) notify_exit(address());
}

// -- timers and deferred work ----------- -----------------------------------------------

void shard::send_wake_up(std::uint32_t to, cluster::wake_up due) {
  using kind = cluster::wake_up::kind;
  if (due.at)
    return send_to_self(
        due.at, {timer_fired{due.what == kind::flush ? timer::flush : timer::receive, *due.at}});
  if (due.what == kind::proceed) return timers_.post(task::proceed);
  auto why = errc::none;
  if (const auto other = pool_->handle(to, why))
    compat::anon_send(other, timer_msg{due.what == kind::push ? task::push : task::receive});
}

void shard::on(const timer_fired& fired) {
  const bool is_for_driver = fired.which == timer::flush || fired.which == timer::receive;
  if (!is_for_driver && !timers_.accept(fired)) return;
  switch (fired.which) {
  case timer::heartbeat:
    return heartbeat();
  case timer::flush:
    return memory_->driver.on({cluster::wake_up::kind::flush, fired.deadline});
  case timer::leases:
    if (const auto expired = memory_->leases.take_due(steady_now(), options().limits.batch);
        !expired.empty())
      run(cluster::op_actors_gone{expired});
    return schedule_work(); // The timer is due at once if more leases have expired.
  case timer::receive:
    return memory_->driver.on({cluster::wake_up::kind::receive, fired.deadline});
  case timer::asks:
    return keys_->expire();
  case timer::unready_asks:
    return topic_asks_->expire();
  case timer::init_timeout:
    if (handler_.present()) report_failure(handler_.handle_info(info{}));
    return;
  }
}

void shard::on(task which) {
  switch (which) {
  case task::settle:
    return serve_followers(); // `begin` has ended the other batches.
  case task::proceed:
    return memory_->driver.on({cluster::wake_up::kind::proceed});
  case task::copy:
    copies_.step(options().limits.batch);
    return schedule_work();
  case task::free_memory:
    memory_->driver.free_memory();
    if (table().has_garbage()) timers_.post(task::free_memory);
    return;
  case task::push:
    return memory_->driver.on({cluster::wake_up::kind::push});
  case task::receive:
    return memory_->driver.on({cluster::wake_up::kind::receive});
  case task::probe:
    return shedder_.probe_returned();
  case task::ask_again:
    return topic_asks_->ask_again();
  case task::take_acks:
    return take_acks();
  }
}

void shard::on(const response_arrived& response) {
  key_messenger::is_ask(response.request) ? keys_->on(response) : requests_.complete(response);
}

void shard::take_acks() {
  const auto now = steady_now();
  for (const auto subscription : feed_.take_acks(now)) {
    auto* const who = memory_->subscriptions.find(subscription);
    if (who != nullptr && who->is_follower()) {
      followers_.catch_up(*who);
      continue;
    }
    settle();
    feed_.resync(subscription);
    log_slow_subscriber();
    schedule_work();
  }
  const auto [diffs, wait] = feed_.take_backlog();
  memory_->driver.note_backlog(diffs, wait, now);
  note_lag(wait);
}

void shard::log_slow_subscriber() {
  notify({notice_level::warning, "slow_subscriber", errc::limit_reached, pool_->node_name(),
          pool_->name(),
          "a subscriber fell behind, and gets the state or one combined diff instead of the "
          "diffs that it missed: make it faster, or raise subscriber_credit and "
          "subscriber_credit_bytes for bursts"});
}

/// Runs before each message. So a message sees the effects of all earlier ones, and the peers get
/// changes and dispatches in the order of the mailbox.
void shard::begin(work_kind kind, cluster::instant now) {
  if (kind != last_kind_ && kind != work_kind::bookkeeping) {
    settle();
    last_kind_ = kind;
  }
  outbox_.begin_message(current_sender());
  const auto verdict = shedder_.count_departure(kind, now);
  if (verdict.send_probe) send_to_self(std::nullopt, {task::probe});
  if (verdict.log_overload)
    notify({notice_level::warning, "overloaded", errc::limit_reached, pool_->node_name(),
            pool_->name(), load_shedder::advice});
  note_lag(shedder_.wait());
}

/// Runs after each message. The followers' batch lasts until the messages that wait now are
/// handled.
void shard::finish(std::chrono::microseconds began) {
  if (phase_ != phase::running) return;
  if (outbox_.has_work() && (mailbox().empty() || outbox_.is_due(began, steady_now_us()))) {
    settle();
    serve_followers();
  }
  if (outbox_.has_work()) timers_.post(task::settle);
  if (!copies_.empty()) timers_.post(task::copy);
}

void shard::serve_followers() {
  if (outbox_.has_work()) outbox_.end_and_serve();
}

void shard::settle() {
  update_replies_.release(*this);
  if (phase_ != phase::running) return;
  dispatcher_->flush();
  if (!batch_.empty())
    batch_.release(*this, [this](std::span<unpublished_step> steps) {
      memory_->driver.commit(steps);
      if (!holds_replies()) return;
      for (auto& one : batch_.take_replies()) {
        const auto actor = one.caller;
        outbox_.send_in_order(actor, [x = std::move(one)]() mutable { x.to.deliver(x.reply); });
      }
    });
  if (exited_.empty()) return;
  const auto actors = std::exchange(exited_, {});
  run(cluster::op_actors_gone{actors});
}

void shard::note_lag(cluster::instant wait, const char* what) {
  if (wait <= load_shedder::max_wait) return;
  if (pool_->deterministic()) return; // A test may advance the time while messages wait.
  if (!lag_log_.allows(steady_now())) return;
  notify({notice_level::warning, "behind", errc::timed_out, pool_->node_name(), pool_->name(),
          std::string{what}
              + " for over a second: if this lasts, send fewer, make "
                "the tracker's handler and subscribers faster, or give the node more CPU time"});
}

/// Makes sure that a message will come for the leases and the copies that wait.
void shard::schedule_work() {
  if (const auto at = memory_->leases.wake_at()) timers_.set_no_later_than(timer::leases, *at);
  if (!copies_.empty()) timers_.post(task::copy);
}

// -- the cluster -----------------------------------------------------------------------

void shard::endpoint_changed() {
  if (phase_ != phase::running) return;
  endpoint_ = nullptr;
  memory_->driver.receive_all(); // The state machine must know the links that have ended.
  attach_to_endpoint();
  dispatcher_->endpoint_changed();
  syncs_->endpoint_changed();
}

void shard::attach_to_endpoint() {
  endpoint_ = pool_->endpoint();
  if (input_->open(address(), endpoint_.address())) // A new endpoint has no links yet.
    for (const auto& peer : machine_->replicas())
      if (peer.linked) input_->add({cluster::arrival::kind::link_down, steady_now(), peer.id.name});
  timers_.post(task::receive); // What has arrived during a restart precedes the requests.
  if (!endpoint_) return;
  const auto& o = options();
  compat::anon_send(
      endpoint_,
      cluster::attach_shard{{o.name, static_cast<std::uint32_t>(o.pool_size), o.broadcast_period,
                             o.effective_down_period(), o.permdown_period},
                            number_,
                            caf::actor_cast<caf::actor>(inner_shard{this}),
                            true});
}

// -- steps of the state machine -----------------------------------------------------

cluster::shard_driver::host shard::as_host() {
  const auto deliver = [this](const auto& messages) {
    dispatcher_->deliver(messages, [this](const auto& packet, auto bytes) {
      keys_->receive(packet.from, bytes, packet.arrived);
    });
  };
  const auto on_inbox_served = [this] {
    keys_->send_responses();
    note_lag(memory_->driver.input().time_of_splitting(steady_now()),
             "users who leave and return have delayed the messages of their topics");
  };
  return {.now = steady_now,
          .wall_us = wall_now_us,
          .take_arrivals = [this] { return take_arrivals(); },
          .step = [this](const cluster::event& event) { return step(event, note_input(event)); },
          .report = [this](auto steps) { on_published(steps); },
          .carry_out = [this](cluster::actions& actions) { carry_out(actions); },
          .deliver = deliver,
          .wake = [this](std::uint32_t to, cluster::wake_up due) { send_wake_up(to, due); },
          .on_input_reported = [this] { take_acks(); },
          .on_inbox_served = on_inbox_served};
}

/// Tells the other parts of an event of the driver. Returns its cause for the journal.
step_origin shard::note_input(const cluster::event& event) {
  if (const auto* frame = std::get_if<cluster::frame_in>(&event))
    return memory_->recorder.note_frame(frame->link, frame->bytes, steady_now());
  const auto* lost = std::get_if<cluster::link_down>(&event);
  if (lost != nullptr) {
    memory_->recorder.note_link_lost(std::string{lost->node});
    keys_->link_lost(lost->node);
  }
  const bool is_from_peer = lost != nullptr || std::holds_alternative<cluster::link_up>(event)
                            || std::holds_alternative<cluster::link_receiving>(event)
                            || std::holds_alternative<cluster::op_release_leaves>(event);
  return {is_from_peer ? story_cause::heartbeat : story_cause::operation};
}

/// Passes an event to the state machine and commits the step. Does nothing unless the shard runs.
void shard::run(const cluster::event& event, step_origin origin) {
  if (phase_ == phase::running) commit(step(event, origin));
}

/// The caller must commit the step. Tracks, or frames, may share one commit.
cluster::actions shard::step(const cluster::event& event, step_origin origin) {
  const auto now = steady_now();
  auto actions = memory_->driver.step(event, now);
  memory_->recorder.record(actions, machine_->state(), origin, now);
  return actions;
}

void shard::commit(cluster::actions actions, const meta* known) {
  assert(batch_.empty());
  memory_->driver.commit(std::move(actions), known);
}

void shard::on_published(std::span<const unpublished_step> steps) {
  for (const auto& [actions, known] : steps) dispatcher_->update_receivers(actions);
  for (const auto& [actions, known] : steps) topic_asks_->before_report(actions);
  if (auto* const simulation = cluster::simulator::current())
    for (const auto& [actions, known] : steps)
      for (const auto& one : actions.reports) {
        diffs_.build(table(), one.changes, known);
        simulation->trace(pool_->name(), diffs_.last());
      }
  report(steps);
}

/// Carries out what a step asks for besides its reports: frames, events and replies.
void shard::carry_out(cluster::actions& actions) {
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
  syncs_->after_report(actions);
  for (auto& [topic, key, actor, winner] : actions.replaced)
    if (const auto loser = memory_->monitors.find(actor))
      outbox_.send_in_order(
          actor, [to = caf::actor_cast<caf::actor>(loser),
                  news = replaced_msg{std::move(topic), std::move(key), std::move(winner)}] {
            compat::anon_send(to, news);
          });
  for (const auto& loser : actions.replaced) release_if_unused(loser.actor);
  for (const auto actor : actions.untracked) {
    release_if_unused(actor);
    while (const auto waiting = untrack_replies_.extract(actor)) waiting.mapped()({});
  }
  if (!drain_replies_.empty() && !machine_->drain_waits())
    for (auto& reply : std::exchange(drain_replies_, {})) reply({});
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
  outbox_.end();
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

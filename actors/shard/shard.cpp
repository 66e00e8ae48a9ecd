// The callbacks of a shard, in the order of the GenServer `Phoenix.Tracker.Shard`.
//
// `run` passes an event to the protocol's state machine and commits the step: readers see it, the
// user's `handle_diff` gets it, and then the subscribers and the peers.
#include "actors/shard/shard.hpp"

#include "actors/shard/clock.hpp"
#include "base/presence_rules.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

namespace {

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

/// A claim that is replaced within its batch appears neither as a join nor as a leave.
void add_to_batch(crdt::changes& all, const crdt::changes& more, const cluster::actions& step) {
  for (const auto& change : more)
    if (step.replaced.empty() || std::erase(all, crdt::change{change.what, true}) == 0)
      all.push_back(change);
}

} // namespace

// -- init -----------------------------------------------------------------------------

void shard::start(const std::function<void(init_result)>& started) {
  auto init = handler_.start(number_, address());
  if (init.what() != init_result::kind::ok) {
    handler_.end();
    started(std::move(init));
    return quit();
  }
  const bool has_machine = memory_->driver.has_machine();
  restart_diff for_followers{memory_->subscriptions, published_table().get()};
  start_machine();
  report_failure(handler_.ask_first_and_last());
  has_machine ? take_over_machine(for_followers) : restore();
  open(for_followers);
  timers_.set(timer::heartbeat, next_heartbeat_);
  if (const auto timeout = init.timeout())
    timers_.set(timer::init_timeout, steady_now() + *timeout);
  const auto continuation = init.next();
  started(std::move(init));
  if (continuation) report_failure(handler_.run(continuation));
}

// -- handle_call ----------------------------------------------------------------------

expected<track_reply> shard::handle(const track_msg& call) { return track_actor(call); }

expected<track_reply> shard::handle(const claim_msg& call) { return track_actor(call); }

expected<track_reply> shard::handle(const claim_since_msg& call) {
  const auto since = std::max(call.since, caf::timestamp{}).time_since_epoch();
  return track_actor(call, static_cast<std::uint64_t>(since / std::chrono::microseconds{1}));
}

template <class Message>
expected<track_reply> shard::track_actor(const Message& call,
                                         std::optional<std::uint64_t> since_us) {
  if (auto refusal = overload()) return reject_track(std::move(refusal));
  if (const auto e = locate(call.who, call.topic, call.key).rejected; e != errc::none)
    return reject_track(make_error(e));
  if (const auto e = check_meta(options().limits, call.meta); e != errc::none)
    return reject_track(make_error(e, call.meta.why_text()));
  // An actor that has exited joins and leaves, and replaces nobody.
  const bool is_claim =
      !std::is_same_v<Message,
                      track_msg> && !has_exited(caf::actor_cast<caf::strong_actor_ptr>(call.who));
  const auto joined = track({call.topic, call.key, call.who.id(), call.meta.bytes()}, call.meta,
                            is_claim, since_us);
  if (!joined) return joined.error();
  memory_->monitors.add(call.who);
  return track_reply{*joined};
}

expected<void> shard::handle(const untrack_msg& call) {
  return untrack(locate(call.who, call.topic, call.key));
}

void shard::handle(const untrack_actor_msg& call, const reply_to<void>& reply) {
  if (const auto e = why_closed(); e != errc::none) return reply(make_error(e));
  if (const auto e = check_local(pool_->system(), call.who); e != errc::none)
    return reply(make_error(e));
  untrack_replies_.emplace(call.who.id(), reply);
  run(cluster::op_untrack_all{call.who.id()});
}

expected<update_reply> shard::handle(const update_msg& call) {
  if (auto refusal = overload()) return refusal;
  return update(locate(call.who, call.topic, call.key), call.meta);
}

void shard::handle(const list_msg& call, const reply_to<presences_reply>& reply) {
  reply_with(machine_ ? table().list(call.topic) : presence_list{}, reply);
}

void shard::handle(const get_by_key_msg& call, const reply_to<presences_reply>& reply) {
  reply_with(machine_ ? table().get_by_key(call.topic, call.key) : presence_list{}, reply);
}

// -- handle_info ----------------------------------------------------------------------

void shard::heartbeat() {
  memory_->recorder.set_wall_clock(wall_now_us(), steady_now());
  memory_->driver.heartbeat();
  readiness_->retry();
  followers_.forget_copies();
  if (table().has_garbage()) timers_.post(task::free_memory);
  // The journal grows with each leave, which would hide what the leaves have freed.
  if (memory_watch_.look(memory_bytes() - memory_->recorder.memory_bytes()))
    give_back_free_memory();
  // Heartbeats keep their phase, so that one delay does not shift all later ones. After a long
  // pause the phase starts again, and the missed heartbeats are not made up for.
  const auto period = options().broadcast_period;
  next_heartbeat_ = std::max(next_heartbeat_ + period, steady_now() + period / 2);
  timers_.set(timer::heartbeat, next_heartbeat_);
}

std::list<cluster::arrival> shard::take_arrivals() {
  auto arrivals = input_->take();
  if (!arrivals.empty()) note_lag(steady_now() - arrivals.front().at);
  return arrivals;
}

void shard::on(const actor_exited& exit) {
  // Actors that exit together are untracked in one step, with one diff, up to this number.
  constexpr std::size_t max_exits_per_step = 256;
  if (!memory_->monitors.remove(exit.actor)) return; // It was released before it exited.
  for (const auto subscription : memory_->subscriptions.ids_of(exit.actor))
    unsubscribe(subscription);
  if (table().count_of_actor(exit.actor) == 0) return;
  exited_.push_back(exit.actor);
  if (exited_.size() >= max_exits_per_step || mailbox().empty())
    settle();
  else
    timers_.post(task::settle);
}

expected<void> shard::handle(const info_msg& call) {
  if (handler_.present()) report_failure(handler_.handle_info(info{call.content}));
  return {};
}

// -- handle_diff ----------------------------------------------------------------------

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
      send_diff(x.whose.name != machine_->self().name);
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
      if (!memory_->subscriptions.empty()) add_to_batch(all, x.changes, one.actions);
    }
  if (!feed_.wants(all)) return;
  build_diff(all, nullptr);
  send_diff(false);
}

/// The changes of peers do not wait for the followers' batch. The inbox has batched them already,
/// and a peer's sync or a message in another shard may follow at once.
void shard::send_diff(bool is_from_peer) {
  const cluster::wake_batch together{*this};
  const auto before = followers_.additions();
  feed_.send_diff(diffs_.take(), steady_now(),
                  [this](auto& group, const auto& part) { followers_.add(group, part); });
  if (is_from_peer) followers_.flush(before, followers_.additions());
}

// -- terminate ------------------------------------------------------------------------

void shard::stop(bool bye) { shut_down(bye, {}); }

void shard::shut_down(bool bye, caf::error reason) {
  if (phase_ == phase::stopping) return;
  outbox_.end();
  memory_->driver.shut_down(bye);
  phase_ = phase::stopping;
  pool_->publish(number_, {});
  quit(std::move(reason));
}

} // namespace rollcall::actors

// The callbacks of a shard, in the order of the GenServer `Phoenix.Tracker.Shard`.
//
// `run` passes an event to the protocol's state machine and commits the step: readers see it, the
// user's `handle_diff` gets it, and then the subscribers and the peers.
#include "actors/shard/shard.hpp"

#include "actors/messages/clock.hpp"
#include "base/presence_rules.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

// -- init -----------------------------------------------------------------------------

void shard::start(const std::function<void(init_result)>& started) {
  auto init = reporter_.start_handler(address());
  if (init.what() != init_result::kind::ok) {
    reporter_.stop_handler();
    started(std::move(init));
    return quit();
  }
  shard_restart restart{*home_, number_, *memory_};
  start_machine();
  reporter_.ask_first_and_last();
  restart.take_over(reporter_);
  open(restart);
  timers_.set(timer::heartbeat, next_heartbeat_);
  if (const auto timeout = init.timeout())
    timers_.set(timer::init_timeout, steady_now() + std::clamp(*timeout, millis{0}, forever));
  const auto continuation = init.next();
  started(std::move(init));
  if (continuation) reporter_.run_continuation(continuation);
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
  if (const auto which = locate(call.who, call.topic, call.key); !which)
    return reject_track(make_error(which.error()));
  if (const auto e = check_meta(options().limits, call.meta, call.topic); e != errc::none)
    return reject_track(make_error(e, call.meta.why_text()));
  // An actor that has exited joins and leaves, and replaces nobody.
  const bool is_claim =
      !std::is_same_v<Message, track_msg> && !has_exited(cluster::held_actor::of(call.who));
  const auto joined = track({call.topic, call.key, call.who.id(), call.meta.bytes()}, call.meta,
                            is_claim, since_us);
  if (!joined) return joined.error();
  memory_->monitors.add(call.who);
  return track_reply{*joined};
}

/// Adds the track to the open batch.
expected<ref> shard::track(const cluster::op_track& what, const meta& data, bool is_claim,
                           std::optional<std::uint64_t> since_us) {
  if (auto refusal = check_owns(what.topic)) return reject_track(std::move(refusal));
  auto actions = is_claim ? step(cluster::op_claim{what, wall_now_us(), since_us}) : step(what);
  if (is_claim && since_us && actions.code == errc::already_tracked) {
    batch_.add_track(std::move(actions), data); // This ends the batch.
    cluster::op_update renewal{what.topic, what.key, what.actor, what.meta};
    renewal.rank = *since_us;
    actions = step(renewal);
  }
  const auto code = actions.code;
  const auto joined = actions.ref;
  batch_.add_track(std::move(actions), data);
  if (code == errc::none) return joined.value();
  return reject_track(error_for(code, what));
}

expected<void> shard::handle(const untrack_msg& call) {
  return untrack(locate(call.who, call.topic, call.key));
}

void shard::handle(const untrack_actor_msg& call, const reply_to<void>& reply) {
  if (const auto e = why_closed(); e != errc::none) return reply(make_error(e));
  if (const auto e = check_local(home_->system(), call.who); e != errc::none)
    return reply(make_error(e));
  late_replies_.await_untrack(call.who.id(), reply);
  run(cluster::op_untrack_all{call.who.id()});
}

expected<update_reply> shard::handle(const update_msg& call) {
  if (auto refusal = overload()) return refusal;
  return update(locate(call.who, call.topic, call.key), call.meta);
}

void shard::handle(const list_msg& call, const reply_to<presences_reply>& reply) {
  reply_with(parts_ ? table().list(call.topic) : presence_list{}, reply);
}

void shard::handle(const get_by_key_msg& call, const reply_to<presences_reply>& reply) {
  reply_with(parts_ ? table().get_by_key(call.topic, call.key) : presence_list{}, reply);
}

// -- handle_info ----------------------------------------------------------------------

void shard::heartbeat() {
  memory_->recorder.set_wall_clock(wall_now_us(), steady_now());
  memory_->driver.heartbeat();
  memory_->leases.notice_freezes(lease_time());
  schedule_work();
  parts_->readiness.retry();
  subscribers_.forget_copies();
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
  auto arrivals = memory_->input->take();
  if (!arrivals.empty()) note_lag(running_now() - arrivals.front().at);
  return arrivals;
}

void shard::on(const actor_exited& exit) {
  if (exit.has_failed && parts_) parts_->keys.on_crash(exit.actor);
  if (held_.empty() || !hold_exit(exit.actor)) remove_actor(exit.actor);
}

void shard::remove_actor(std::uint64_t actor) {
  if (!memory_->monitors.remove(actor)) return; // It was released before it exited.
  for (const auto subscription : memory_->subscriptions.ids_of(actor))
    subscribers_.remove(subscription);
  if (table().count_of_actor(actor) != 0) batch_.add_exit(actor);
}

expected<void> shard::handle(const info_msg& call) {
  reporter_.handle_info(info{call.content});
  return {};
}

// -- handle_diff ----------------------------------------------------------------------

/// The user's `handle_diff` gets the changes first, and then the subscribers.
void shard::report(std::span<const unpublished_step> steps) {
  for (const auto& [actions, known] : steps) parts_->dispatches.update_receivers(actions);
  for (const auto& [actions, known] : steps) parts_->topic_asks.before_report(actions);
  reporter_.report(machine().state(), steps);
  if (!held_.empty())
    timers_.set_no_later_than(timer::held_calls, *held_.wake_at(steady_now(), true));
}

// -- terminate ------------------------------------------------------------------------

void shard::stop(bool bye) { shut_down(bye, {}); }

void shard::shut_down(bool bye, caf::error reason) {
  if (phase_ == phase::stopping) return;
  release_held(millis::max());
  followers_batch().end();
  memory_->driver.shut_down(bye);
  subscribers_.stop();
  phase_ = phase::stopping;
  home_->shards().publish(number_, {});
  quit(std::move(reason));
}

} // namespace rollcall::actors

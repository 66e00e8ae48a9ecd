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

// -- init -----------------------------------------------------------------------------

void shard::start(const std::function<void(init_result)>& started) {
  auto init = handler_.start(number_, address());
  if (init.what() != init_result::kind::ok) {
    handler_.end();
    started(std::move(init));
    return quit();
  }
  start_machine();
  report_failure(handler_.ask_first_and_last());
  restore();
  attach_to_endpoint();
  timers_.set(timer::heartbeat, next_heartbeat_);
  if (const auto timeout = init.timeout())
    timers_.set(timer::init_timeout, steady_now() + *timeout);
  const auto continuation = init.next();
  started(std::move(init));
  if (continuation) report_failure(handler_.run(continuation));
}

// -- handle_call ----------------------------------------------------------------------

expected<track_reply> shard::handle(const track_msg& call) {
  if (auto refusal = overload()) return reject_track(std::move(refusal));
  if (const auto e = locate(call.who, call.topic, call.key).rejected; e != errc::none)
    return reject_track(make_error(e));
  if (const auto e = check_meta(options().limits, call.meta); e != errc::none)
    return reject_track(make_error(e, call.meta.why_text()));
  const auto joined = track({call.topic, call.key, call.who.id(), call.meta.bytes()}, call.meta);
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
  take_frames();
  recorder_.set_wall_clock(wall_now_us(), steady_now());
  run(cluster::tick{wall_now_us()});
  if (table().has_garbage()) timers_.post(task::free_memory);
  // The journal grows with each leave, which would hide what the leaves have freed.
  if (memory_watch_.look(memory_bytes() - recorder_.memory_bytes())) give_back_free_memory();
  // Heartbeats keep their phase, so that one delay does not shift all later ones. After a long
  // pause the phase starts again, and the missed heartbeats are not made up for.
  const auto period = options().broadcast_period;
  next_heartbeat_ = std::max(next_heartbeat_ + period, steady_now() + period / 2);
  timers_.set(timer::heartbeat, next_heartbeat_);
}

/// A tracker that is busy with diffs takes the frames that wait in its mailbox together.
void shard::on_frame(cluster::frame_received frame) {
  if (frames_.empty() && !load_.is_high(steady_now())) {
    catch_up();
    return run(cluster::frame_in{frame.bytes, frame.from, wall_now_us()},
               recorder_.note_frame(frame.from, frame.bytes, steady_now()));
  }
  frames_.add(frame.from, std::move(frame.bytes));
  if (frames_.full()) return take_frames();
  timers_.post(task::take_frames);
}

void shard::on_link(const cluster::link_changed& link) {
  catch_up();
  if (link.receiving) return run(cluster::link_receiving{link.node});
  take_frames();
  if (link.up) return run(cluster::link_up{link.node, link.life});
  recorder_.note_link_lost(link.node);
  run(cluster::link_down{link.node});
}

void shard::on(const actor_exited& exit) {
  // Actors that exit together are untracked in one step, with one diff, up to this number.
  constexpr std::size_t max_exits_per_step = 256;
  if (!memory_->monitors.remove(exit.actor)) return; // It was released before it exited.
  for (const auto subscription : memory_->subscriptions.ids_of(exit.actor))
    feed_.remove(subscription);
  if (table().count_of_actor(exit.actor) == 0) return;
  exited_.push_back(exit.actor);
  if (exited_.size() >= max_exits_per_step)
    catch_up();
  else
    timers_.post(task::catch_up);
}

expected<void> shard::handle(const info_msg& call) {
  if (dispatcher_) dispatcher_->flush();
  if (handler_.present()) report_failure(handler_.handle_info(info{call.content}));
  return {};
}

// -- terminate ------------------------------------------------------------------------

void shard::stop(bool bye) { shut_down(bye, {}); }

void shard::shut_down(bool bye, caf::error reason) {
  if (phase_ == phase::stopping) return;
  take_frames();
  if (bye)
    run(cluster::say_bye{});
  else
    run(cluster::timer_due{}); // This sends the changes that wait for the next flush.
  phase_ = phase::stopping;
  pool_->publish(number_, {});
  quit(std::move(reason));
}

} // namespace rollcall::actors

#include "actors/shard/open_batch.hpp"

#include "actors/messages/clock.hpp"

namespace rollcall::actors {

void open_batch::before_message(work_kind next) {
  if (next == kind_ || next == work_kind::bookkeeping) return;
  end();
  kind_ = next;
}

void open_batch::add_track(cluster::actions&& step, const meta& data) {
  const bool is_rejected = step.code != errc::none;
  tracks_.add(std::move(step), data);
  if (is_rejected) end();
}

void open_batch::add_exit(std::uint64_t actor) {
  constexpr std::size_t max_exits_per_step = 256;
  exits_.push_back(actor);
  end_now_or_soon(exits_.size() >= max_exits_per_step);
}

void open_batch::reply(message_caller<track_reply>& to, expected<track_reply>&& result) {
  if (!result) return reply_in_order(to, std::move(result));
  tracks_.defer(to, *result, followers_.caller());
  end_now_or_soon(tracks_.full());
}

// Waking a caller costs more than its update. The replies go out if the clock has ticked since the
// last update. Otherwise a handler that takes a second would delay the first of 32 by 31 seconds.
void open_batch::reply(message_caller<update_reply>& to, expected<update_reply>&& result) {
  const bool is_alone = updates_.empty() && self_.mailbox().empty();
  if (!result || is_alone || followers_.may_hold() || followers_.caller_gets_diffs()
      || !to.takes_reply())
    return reply<message_caller<update_reply>>(to, std::move(result));
  updates_.emplace_back(to, *result);
  const auto now = steady_now();
  end_now_or_soon(std::exchange(last_update_, now) != now
                  || updates_.size() >= track_batch::max_size);
}

void open_batch::end_now_or_soon(bool is_full) {
  is_full || self_.mailbox().empty() ? end() : timers_.post(task::end_batches);
}

void open_batch::end() {
  answer_updates();
  if (driver_ == nullptr) return;
  dispatches_->flush();
  if (has_tracks()) tracks_.release(self_, [this](auto steps) { publish(steps); });
  if (exits_.empty()) return;
  const auto actors = std::exchange(exits_, {});
  driver_->run(cluster::op_actors_gone{actors});
}

void open_batch::answer_updates() {
  if (updates_.empty()) return;
  const cluster::wake_batch together{self_};
  for (auto& send : std::exchange(updates_, {})) send();
}

void open_batch::publish(std::span<unpublished_step> steps) {
  driver_->commit(steps);
  if (!followers_.may_hold()) return;
  for (auto& one : tracks_.take_replies()) {
    const auto actor = one.caller;
    followers_.send_message(actor, std::move(one));
  }
}

} // namespace rollcall::actors

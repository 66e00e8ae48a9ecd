#include "actors/shard/open_batch.hpp"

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

void open_batch::end_now_or_soon(bool is_full) {
  is_full || self_.mailbox().empty() ? end() : timers_.post(task::end_batches);
}

void open_batch::end() {
  if (driver_ == nullptr) return;
  dispatches_->flush();
  if (has_tracks()) tracks_.release([this](auto steps) { publish(steps); });
  if (exits_.empty()) return;
  const auto actors = std::exchange(exits_, {});
  driver_->run(cluster::op_actors_gone{actors});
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

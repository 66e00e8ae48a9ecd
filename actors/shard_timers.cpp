#include "actors/shard_timers.hpp"

namespace rollcall::actors {

void shard_timers::set(timer which, std::optional<cluster::instant> deadline) {
  if (!deadline) return cancel(which);
  const auto found = pending_.find(which);
  if (found != pending_.end() && found->second.deadline == *deadline) return;
  pending_.insert_or_assign(which, pending{*deadline, ++last_generation_});
  send_(deadline, {timer_fired{which, last_generation_}});
}

void shard_timers::set_no_later_than(timer which, cluster::instant deadline) {
  const auto found = pending_.find(which);
  if (found == pending_.end() || deadline < found->second.deadline) set(which, deadline);
}

bool shard_timers::accept(const timer_fired& fired) {
  const auto found = pending_.find(fired.which);
  if (found == pending_.end() || found->second.generation != fired.generation) return false;
  pending_.erase(found);
  return true;
}

void shard_timers::post(task which) {
  const auto bit = static_cast<std::size_t>(which);
  if (posted_.test(bit)) return;
  posted_.set(bit);
  send_(std::nullopt, {which});
}

} // namespace rollcall::actors

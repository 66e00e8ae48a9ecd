#include "actors/basics/shard_timers.hpp"

namespace rollcall::actors {

void shard_timers::set(timer which, std::optional<cluster::instant> deadline) {
  if (!deadline) return cancel(which);
  pending_.insert_or_assign(which, *deadline);
  if (in_flight_.insert({which, *deadline}).second)
    send_(deadline, {timer_fired{which, *deadline}});
}

void shard_timers::set_no_later_than(timer which, cluster::instant deadline) {
  const auto found = pending_.find(which);
  if (found == pending_.end() || deadline < found->second) set(which, deadline);
}

bool shard_timers::accept(const timer_fired& fired) {
  in_flight_.erase({fired.which, fired.deadline});
  const auto found = pending_.find(fired.which);
  if (found == pending_.end() || found->second != fired.deadline) return false;
  pending_.erase(found);
  return true;
}

} // namespace rollcall::actors

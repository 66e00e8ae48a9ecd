#include "actors/callbacks/callback_workers.hpp"

namespace rollcall::actors {

bool callback_workers::add(std::uint64_t id, const callback_worker& fresh) {
  const std::lock_guard guard{mutex_};
  if (has_ended_) return false;
  workers_.insert_or_assign(id, fresh.actor);
  queues_.add(fresh.queue);
  return true;
}

void callback_workers::remove(std::uint64_t id) {
  decltype(workers_)::node_type removed; // It is destroyed without the lock.
  const std::lock_guard guard{mutex_};
  removed = workers_.extract(id);
}

void callback_workers::end(bool is_failure) {
  std::unique_lock lock{mutex_};
  has_ended_ = true;
  const auto all = workers_;
  lock.unlock();
  if (!is_failure) return static_cast<void>(queues_.close());
  for (const auto& [id, actor] : all) finish(actor);
}

} // namespace rollcall::actors

#include "actors/subscriptions/callback_workers.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

bool callback_workers::add(std::uint64_t id, const callback_worker& fresh) {
  const std::lock_guard guard{mutex_};
  if (!has_ended_) workers_.insert_or_assign(id, worker{fresh.actor, fresh.queue});
  return !has_ended_;
}

void callback_workers::remove(std::uint64_t id) {
  const auto is_at_rest = [](const std::weak_ptr<callback_queue>& weak) {
    const auto queue = weak.lock();
    return !queue || queue->at_rest();
  };
  decltype(workers_)::node_type removed; // It is destroyed without the lock.
  const std::lock_guard guard{mutex_};
  removed = workers_.extract(id);
  if (removed) late_.push_back(removed.mapped().queue);
  std::erase_if(late_, is_at_rest);
}

void callback_workers::finish() {
  std::unique_lock lock{mutex_};
  has_ended_ = true;
  const auto all = workers_;
  lock.unlock();
  for (const auto& [id, one] : all) finish(one.actor);
}

void callback_workers::close() {
  {
    const std::lock_guard guard{mutex_};
    has_ended_ = true;
  }
  for (const auto& queue : queues()) queue->close();
}

bool callback_workers::empty() const {
  const std::lock_guard guard{mutex_};
  return workers_.empty();
}

bool callback_workers::wait_idle(std::chrono::steady_clock::time_point until) const {
  const auto all = queues();
  return std::all_of(all.begin(), all.end(),
                     [until](const auto& queue) { return queue->wait_idle(until); });
}

std::vector<std::shared_ptr<callback_queue>> callback_workers::queues() const {
  std::vector<std::shared_ptr<callback_queue>> result;
  const std::lock_guard guard{mutex_};
  result.reserve(workers_.size() + late_.size());
  for (const auto& [id, one] : workers_) result.push_back(one.queue.lock());
  for (const auto& queue : late_) result.push_back(queue.lock());
  std::erase(result, nullptr);
  return result;
}

} // namespace rollcall::actors

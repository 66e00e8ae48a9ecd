#include "actors/start_gate.hpp"

#include <utility>

namespace rollcall::actors {

caf::error start_gate::failure() const {
  const std::lock_guard guard{mutex_};
  return result_.value_or(caf::error{});
}

void start_gate::wait(waiter next) {
  std::unique_lock lock{mutex_};
  if (!drained_) return waiters_.push_back(std::move(next));
  lock.unlock();
  next(*result_); // it never changes once it is set
}

void start_gate::finish(caf::error result) {
  std::unique_lock lock{mutex_};
  if (result_) return;
  result_ = std::move(result);
  while (!waiters_.empty()) {
    auto batch = std::exchange(waiters_, {});
    lock.unlock();
    for (auto& next : batch) std::exchange(next, nullptr)(*result_);
    lock.lock();
  }
  drained_ = true;
  open_.store(!*result_, std::memory_order_release);
}

} // namespace rollcall::actors

#include "actors/messages/start_gate.hpp"

#include <string>
#include <utility>

namespace rollcall::actors {

caf::error start_gate::failure() const {
  const std::lock_guard guard{mutex_};
  return result_.value_or(caf::error{});
}

void start_gate::wait(waiter next) { queue_or_call(waiters_, std::move(next)); }

void start_gate::queue_or_call(std::vector<waiter>& queue, waiter next) {
  std::unique_lock lock{mutex_};
  if (!drained_) return queue.push_back(std::move(next));
  const auto result = *result_;
  lock.unlock();
  next(result);
}

void start_gate::hold(waiter operation) {
  std::unique_lock lock{mutex_};
  if (!drained_ && held_.size() < max_held) return held_.push_back(std::move(operation));
  const auto result =
      drained_ ? *result_
               : make_error(errc::limit_reached,
                            "the tracker or one of its shards is still starting, and "
                                + std::to_string(max_held)
                                + " operations are waiting for it: wait for a reply before you "
                                  "send more, and check that the handler's init returns");
  lock.unlock();
  operation(result);
}

void start_gate::hold_again(waiter operation) { queue_or_call(held_again_, std::move(operation)); }

// NOLINTNEXTLINE(performance-unnecessary-value-param): a waiter may destroy the original
void start_gate::finish(caf::error result) {
  std::unique_lock lock{mutex_};
  if (result_) return;
  result_ = result;
  while (!held_again_.empty() || !held_.empty()) {
    auto batch = std::exchange(held_again_.empty() ? held_ : held_again_, {});
    lock.unlock();
    for (auto& next : batch) std::exchange(next, nullptr)(result);
    lock.lock();
    if (!result_) return; // It was restarted meanwhile.
  }
  drained_ = true;
  open_.store(!*result_, std::memory_order_release);
  auto waiters = std::exchange(waiters_, {});
  lock.unlock(); // A thread that is woken may destroy the gate.
  for (auto& next : waiters) std::exchange(next, nullptr)(result);
}

void start_gate::restart() {
  const std::lock_guard guard{mutex_};
  result_.reset();
  drained_ = false;
  open_.store(false, std::memory_order_release);
}

} // namespace rollcall::actors

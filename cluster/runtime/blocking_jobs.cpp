#include "cluster/runtime/blocking_jobs.hpp"

#include <chrono>
#include <utility>

namespace rollcall::cluster {

bool blocking_jobs::add(std::function<void()> job, const std::function<bool()>& start_thread) {
  std::unique_lock lock{mutex_};
  if (is_closed_ || waiting_.size() == max_waiting) return false;
  const bool lacks_thread = threads_ <= busy_threads_ + waiting_.size();
  if (lacks_thread && threads_ < max_threads_ && start_thread()) ++threads_;
  if (threads_ == 0) return false;
  waiting_.push_back(std::move(job));
  lock.unlock();
  has_job_.notify_one();
  return true;
}

void blocking_jobs::serve() {
  constexpr std::chrono::seconds max_idle_time{1};
  std::unique_lock lock{mutex_};
  for (;;) {
    has_job_.wait_for(lock, max_idle_time, [this] { return is_closed_ || !waiting_.empty(); });
    if (waiting_.empty()) break;
    auto job = std::move(waiting_.front());
    waiting_.pop_front();
    ++busy_threads_;
    lock.unlock();
    std::exchange(job, nullptr)();
    lock.lock();
    --busy_threads_;
  }
  --threads_;
  thread_left_.notify_all();
}

void blocking_jobs::close() {
  std::unique_lock lock{mutex_};
  is_closed_ = true;
  has_job_.notify_all();
  thread_left_.wait(lock, [this] { return threads_ == 0; });
}

} // namespace rollcall::cluster

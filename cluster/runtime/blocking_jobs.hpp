// A queue of jobs that may wait for the application's actors, so they must not occupy a worker of
// CAF's scheduler. Its threads start when they are needed, and end when they have been idle.
//
// Thread-safety: any thread.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>

namespace rollcall::cluster {

class blocking_jobs {
public:
  static constexpr std::size_t max_waiting = 1'000'000;

  explicit blocking_jobs(std::size_t max_threads) : max_threads_(max_threads) {}

  /// Returns false if the queue is closed or full, or has no thread. `start_thread` must make a new
  /// thread call `serve`, or return false.
  bool add(std::function<void()> job, const std::function<bool()>& start_thread);
  void serve();
  /// Returns when all jobs have run, and all threads have left `serve`.
  void close();

private:
  const std::size_t max_threads_;
  std::mutex mutex_;
  std::condition_variable has_job_, thread_left_;
  std::deque<std::function<void()>> waiting_;
  std::size_t threads_ = 0, busy_threads_ = 0;
  bool is_closed_ = false;
};

} // namespace rollcall::cluster

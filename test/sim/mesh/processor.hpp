// The CPU of a slow node. A thread runs its jobs in order, and all busy threads share the CPU.
#pragma once

#include "rollcall/options.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>

namespace rollcall::cluster::mesh::test {

class processor {
public:
  using timer = std::function<void(millis delay, std::function<void()>)>;
  struct job {
    millis cost;
    std::function<void()> done;
    std::function<bool()> is_dropped{}; ///< It is called when the job has its turn.
  };

  explicit processor(timer after) : after_(std::move(after)) {}

  void run(std::int64_t thread, job next) {
    threads_[thread].push_back(std::move(next));
    take_turn();
  }
  /// The job goes before those that the thread has not begun.
  void run_next(std::int64_t thread, job next) {
    auto& jobs = threads_[thread];
    jobs.insert(jobs.begin() + (jobs.empty() ? 0 : 1), std::move(next));
    take_turn();
  }
  millis time_used() const noexcept { return time_used_; }

private:
  static constexpr millis time_slice{10};

  void take_turn() {
    if (threads_.empty() || std::exchange(is_busy_, true)) return;
    // A thread keeps the CPU for its whole slice, so that cheap jobs do not wait a round each.
    if (slice_left_ <= millis{0} || !threads_.contains(current_)) {
      const auto next = threads_.upper_bound(current_);
      current_ = (next == threads_.end() ? threads_.begin() : next)->first;
      slice_left_ = time_slice;
    }
    auto& first = threads_.at(current_).front();
    if (const auto is_dropped = std::exchange(first.is_dropped, {}); is_dropped && is_dropped())
      first = {millis{0}, [] {}};
    const auto time = std::min(first.cost, slice_left_);
    first.cost -= time;
    slice_left_ -= time;
    time_used_ += time;
    after_(time, [this] { end_turn(); });
  }

  void end_turn() {
    if (auto& jobs = threads_.at(current_); jobs.front().cost == millis{0}) {
      const auto done = std::move(jobs.front().done);
      jobs.pop_front();
      if (jobs.empty()) threads_.erase(current_);
      done();
    }
    is_busy_ = false;
    take_turn();
  }

  timer after_;
  std::map<std::int64_t, std::deque<job>> threads_; ///< It has only the busy ones.
  std::int64_t current_ = 0;
  millis slice_left_{0};
  millis time_used_{0};
  bool is_busy_ = false;
};

} // namespace rollcall::cluster::mesh::test

// Timers without a clock: the owner of the queue says what time it is.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/instant.hpp"

#include <functional>
#include <map>
#include <optional>
#include <utility>

namespace rollcall::gateway {

class timer;

class timer_queue {
public:
  /// `wake_at` is called when a timer becomes the earliest one.
  explicit timer_queue(std::function<void(instant)> wake_at) : wake_at_(std::move(wake_at)) {}
  /// Drops the pending actions, which may own their timers.
  ~timer_queue();
  timer_queue(const timer_queue&) = delete;
  timer_queue& operator=(const timer_queue&) = delete;

  /// Returns when the earliest timer is due.
  std::optional<instant> next_due() const {
    return entries_.empty() ? std::nullopt : std::optional{entries_.begin()->first};
  }
  /// Runs the timers that are due, in order of their times.
  void run(instant now);

private:
  friend class timer;
  struct entry {
    timer* owner;
    std::function<void()> callback;
  };
  using entry_map = std::multimap<instant, entry>;

  std::function<void(instant)> wake_at_;
  entry_map entries_;
};

/// Runs at most one action. Destroying the timer cancels the action, so it may capture its owner.
class timer {
public:
  explicit timer(timer_queue& queue) : queue_(queue), entry_(queue.entries_.end()) {}
  ~timer() { cancel(); }
  timer(const timer&) = delete;
  timer& operator=(const timer&) = delete;

  /// Replaces the pending action, if there is one.
  void set(instant when, std::function<void()> callback) {
    cancel();
    entry_ = queue_.entries_.emplace(when, timer_queue::entry{this, std::move(callback)});
    if (entry_ == queue_.entries_.begin()) queue_.wake_at_(when);
  }
  void cancel() noexcept {
    // The action is destroyed after the entry has left the queue: it may own other timers.
    if (pending()) queue_.entries_.extract(std::exchange(entry_, queue_.entries_.end()));
  }
  bool pending() const noexcept { return entry_ != queue_.entries_.end(); }
  /// Requires that an action is pending.
  instant due() const noexcept { return entry_->first; }

private:
  timer_queue& queue_;
  timer_queue::entry_map::iterator entry_;
};

inline timer_queue::~timer_queue() {
  while (!entries_.empty()) entries_.begin()->second.owner->cancel();
}

inline void timer_queue::run(instant now) {
  while (!entries_.empty() && entries_.begin()->first <= now) {
    auto& first = entries_.begin()->second;
    const auto callback = std::move(first.callback);
    first.owner->cancel();
    callback();
  }
}

} // namespace rollcall::gateway

// Slows down the threads of the application that call `server::broadcast`.
//
// Thread-safety: any thread.
#pragma once

#include "gateway/basics/timing.hpp"
#include "gateway/events/backend_queue.hpp"

#include <condition_variable>
#include <cstddef>
#include <mutex>

namespace rollcall::gateway {

class publisher_credit {
public:
  /// So little that a disconnect which follows the events is carried out soon.
  static constexpr std::size_t max_bytes = std::size_t{256} << 10;

  /// Takes credit for an event. Waits for it if `may_wait`, and otherwise overdraws it up to the
  /// limit of the queue. Returns false if there is none, or if the gateway stops.
  bool take(std::size_t bytes, bool may_wait) {
    std::unique_lock lock{mutex_};
    const auto available = [&] {
      return closed_ || taken_ < (may_wait ? max_bytes : load_limits{}.backend_queue);
    };
    if (may_wait) returned_.wait_for(lock, timing::max_backend_wait, available);
    if (closed_ || !available()) return false;
    taken_ += bytes;
    return true;
  }

  void give_back(std::size_t bytes) {
    const std::lock_guard guard{mutex_};
    // Waking the callers for each event would cost more than the event.
    const bool was_high = taken_ > max_bytes / 2;
    taken_ -= bytes;
    if (was_high && taken_ <= max_bytes / 2) returned_.notify_all();
  }

  void close() {
    const std::lock_guard guard{mutex_};
    closed_ = true;
    returned_.notify_all();
  }

private:
  std::mutex mutex_;
  std::condition_variable returned_;
  std::size_t taken_ = 0;
  bool closed_ = false;
};

} // namespace rollcall::gateway

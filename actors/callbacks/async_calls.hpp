// The operations of a tracker that are in flight without a waiting thread, and their callbacks.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/error.hpp"

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace rollcall::actors {

class callback_queue;

class async_calls : public std::enable_shared_from_this<async_calls> {
public:
  /// Takes the code that hands a result to the caller. Must be called exactly once.
  using completion = std::function<void(std::function<void()>)>;

  /// As many as a shard takes subscriptions. A caller with more has lost control of its rate.
  static constexpr std::size_t max_in_flight = 65'536;

  async_calls(std::string node, std::string tracker);

  /// Counts a call. If `has_callback` is set, the completion runs its argument on a callback
  /// thread, one at a time and in order; otherwise it runs it at once. Errors: limit_reached.
  expected<completion> begin(bool has_callback);

  /// Frees a handler that waits for the future of its own call. A handler may also pass the future
  /// on, so `fail` is called only if `handler_call` has not expired a second later.
  void watch_handler(std::weak_ptr<void> handler_call, std::function<void(caf::error)> fail);

  /// Waits until all calls have completed, and returns false if the time is up. Returns true early
  /// if this thread is in one of the callbacks, or one of them waits for this thread.
  bool wait_for_all(std::chrono::steady_clock::time_point until);
  /// Keeps the token until all calls have completed.
  void keep_until_completed(std::shared_ptr<void> token);

private:
  struct watched_call {
    std::weak_ptr<void> handler_call;
    std::function<void(caf::error)> fail;
    std::chrono::steady_clock::time_point deadline;
  };

  void watch();
  void complete(std::function<void()> deliver);

  const std::string node_;
  const std::string tracker_;
  std::mutex mutex_;
  std::condition_variable all_completed_;
  std::size_t in_flight_ = 0;
  std::shared_ptr<callback_queue> queue_; ///< made for the first callback
  std::shared_ptr<void> token_;
  /// While it has entries, a thread of its own watches them: all other threads may be waiting for
  /// the handler.
  std::deque<watched_call> watched_;
};

} // namespace rollcall::actors

// The threads that run callbacks of users, and the queue of each subscription.
//
// A callback may block, so callbacks do not run in CAF's scheduler. All queues of the
// process share at most `most_callback_threads` threads, since one thread for each
// subscription would be too many. A thread is started when work waits and no thread is
// idle. An idle thread ends after a while, the last one with the last queue.
//
// Thread-safety: any thread. Throws nothing.
#pragma once

#include "actors/callbacks/callback_gate.hpp"
#include "rollcall/subscription.hpp"

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>

namespace rollcall::actors {

/// The text of the `limit_reached` error for a null result of `callback_queue::make`.
inline constexpr const char* no_callback_thread =
    "cannot start a callback thread: raise the thread limit of this process";

/// A gate whose calls wait in a queue, and run one at a time and in order.
/// `close` never runs code of the application, so actors may call it: a callback thread destroys the
/// captures, unless `wait_idle` comes first.
class callback_queue final : public callback_gate, public std::enable_shared_from_this<callback_queue> {
public:
  /// Returns null if the process can start no thread. `payload`: released when the queue is
  /// closed and no function runs.
  static std::shared_ptr<callback_queue> make(std::shared_ptr<void> payload);
  ~callback_queue() override;
  callback_queue(const callback_queue&) = delete;
  callback_queue& operator=(const callback_queue&) = delete;

  /// After `close`: does nothing.
  void push(std::function<void()>);
  /// Returns the number of waiting functions.
  std::size_t waiting() const;

private:
  explicit callback_queue(std::shared_ptr<void> payload);
  friend struct callback_threads;
  void closed(bool captures_left) override;
  void run(const std::function<void()>&);

  // Guarded by the one mutex of callback_threads.
  std::deque<std::function<void()>> work_;
  bool scheduled_ = false; // it is in the list of ready queues, or a thread runs it
  bool closed_ = false;
};

} // namespace rollcall::actors

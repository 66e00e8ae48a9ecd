// The contract of every callback that the application can cancel: subscriptions, observers, rosters
// and their subscribers, and the notice sink.
//
// - Whatever a callback throws is caught.
// - Once the gate is closed, no call begins.
// - `cancel` returns when no call runs and the captures are destroyed. Any thread may call it, any
//   number of times.
// - No wait deadlocks on another wait. A callback or the destructor of a capture may cancel its own
//   gate, or a gate whose callback is cancelling this one. That wait returns at once.
//
// Thread-safety: any thread. No lock is held while code of the application runs.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace rollcall::actors {

/// Requires that the caller of any function holds a strong reference to the gate.
class callback_gate {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// `captures` owns the callbacks. It is destroyed when the gate is closed and no call runs.
  explicit callback_gate(std::shared_ptr<void> captures) : captures_(std::move(captures)) {}
  virtual ~callback_gate() = default;
  callback_gate(const callback_gate&) = delete;
  callback_gate& operator=(const callback_gate&) = delete;

  /// Sets a function that is called once after the gate has closed: at once if a call is running,
  /// and otherwise after the captures are destroyed. Requires that the gate is open.
  void on_close(std::function<void()>);

  /// Calls `f` in this thread, unless the gate is closed. Returns the message of the exception if
  /// `f` throws. Requires that calls do not overlap.
  [[nodiscard]] std::optional<std::string> call(const std::function<void()>& f);
  /// Returns true if this thread is inside `call` of a gate that has closed meanwhile. A function
  /// that makes several calls to the application checks this before each.
  static bool current_call_is_cancelled();

  /// Closes the gate, and does not wait.
  void close();
  /// Closes the gate, and waits. If no call runs, this thread destroys the captures.
  void cancel();
  /// Waits until no call runs and, if the gate is closed, until the captures are destroyed. Returns
  /// false when the time is up. With a time in the past, it runs no code of the application.
  bool wait_idle(time_point until = time_point::max());
  bool is_open() const;
  /// Keeps the token until the gate is closed, no call runs, and the captures are destroyed.
  void keep_until_finished(std::shared_ptr<void> token);
  /// Returns true if the running call is in this thread, or waits for a call that is.
  bool waits_for_this_thread() const;
  static bool this_thread_is_in_call();

protected:
  /// Called once, in the thread that closed the gate. If `captures_left`, no thread is going to
  /// destroy the captures: call `destroy_captures`, now or later.
  virtual void closed(bool captures_left);
  /// Does nothing if another thread has begun to destroy them.
  void destroy_captures();

private:
  struct thread_state;
  static thread_state& this_thread();
  void close(bool caller_waits);
  bool has_captures_to_destroy() const { return closed_ && !finished_ && holder_ == nullptr; }
  bool is_held_up_by(const thread_state&) const;
  void destroy_captures(std::unique_lock<std::mutex>&);

  // All gates share one mutex, because finding a deadlock follows waits from gate to gate.
  std::shared_ptr<void> captures_;
  std::function<void()> on_close_;
  const thread_state* holder_ = nullptr; // runs a call, or destroys the captures
  std::shared_ptr<void> token_;
  bool closed_ = false;
  bool finished_ = false; // the captures are destroyed
};

} // namespace rollcall::actors

// Requests to end: by SIGINT, SIGTERM, the end of the terminal, or by a part of the program.
//
// SIGHUP has two meanings. When a terminal is closed, the kernel sends it, or the shell that ran
// there: what runs in the terminal ends, unless it was started by nohup. From everybody else it
// asks a program to read its files again, and never ends it.
//
// Construct it before any other thread starts: the signals are blocked in all threads and read
// here. A second SIGINT or SIGTERM ends the process at once, except for a SIGTERM within a second
// of the first SIGTERM.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <mutex>
#include <thread>

namespace rollcall::tool {

class interrupt {
public:
  /// SIGTERM requests the end only after `stop_delay`.
  explicit interrupt(std::chrono::milliseconds stop_delay = {});
  ~interrupt();
  interrupt(const interrupt&) = delete;
  interrupt& operator=(const interrupt&) = delete;

  /// Readable after the end was requested.
  int fd() const noexcept { return asked_fd_; }
  bool asked() const noexcept { return asked_; }
  /// SIGTERM has arrived, as in a deploy.
  bool terminated() const noexcept { return terminated_; }
  /// Returns when the delay after SIGTERM is over. Requires `terminated`.
  std::chrono::steady_clock::time_point stops_at() const noexcept { return stops_at_; }
  /// Requests the end. Thread-safety: any thread. Idempotent.
  void ask() noexcept;
  /// Sets a function that is called in the thread of the signals, before `fd` becomes readable.
  /// After this returns, the previous function is not running.
  void on_signal(std::function<void()> f);
  /// The same for the arrival of SIGTERM. It is called at once if that signal has arrived before.
  void on_terminate(std::function<void()> f);
  /// Sets the function that reads the files again, in the same thread. It is called at once if it
  /// was asked for before.
  void on_hangup(std::function<void()> f);

private:
  void run();
  bool terminal_was_closed(int code, int sender) const;

  const std::chrono::milliseconds stop_delay_;
  std::chrono::steady_clock::time_point stops_at_;
  std::atomic<bool> asked_ = false, terminated_ = false;
  int asked_fd_ = -1, signal_fd_ = -1, stop_fd_ = -1;
  bool in_terminal_ = false;
  std::mutex mutex_;
  bool hangup_waits_ = false; ///< it came before `on_hangup`
  std::function<void()> on_signal_;
  std::function<void()> on_terminate_;
  std::function<void()> on_hangup_;
  std::thread thread_;
};

} // namespace rollcall::tool

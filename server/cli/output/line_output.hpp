// Writes lines to stdout or stderr from any thread; lines never mix.
//
// A separate thread writes, so that a slow reader does not block actors. The queue is bounded.
// `write` blocks while the queue is full: call it only where that is acceptable, as in the
// session (the next command then waits) and in callbacks of subscriptions (which are then slow
// subscribers). `offer` does not block: if the queue is full the line is dropped and counted,
// and the number is reported when there is space again.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace rollcall::tool {

struct line_output_setup {
  /// Called once, in the writing thread, if the output is closed.
  std::function<void()> on_broken{};
  /// Makes the line that reports dropped lines.
  std::function<std::string(std::size_t lost)> lost{};
  std::size_t limit = 16 * 1024 * 1024;
  /// How long `finish` waits for a reader that does not read.
  std::chrono::milliseconds patience{600};
};

class line_output {
public:
  /// Writes to `fd`, which the caller owns.
  line_output(int fd, line_output_setup);
  line_output(int fd, std::function<void()> on_broken)
      : line_output(fd, line_output_setup{std::move(on_broken)}) {}
  ~line_output(); ///< calls `finish`
  line_output(const line_output&) = delete;
  line_output& operator=(const line_output&) = delete;

  /// Queues a line without newline; blocks while the queue is full. Lines are dropped silently
  /// after the output was closed.
  void write(std::string line);
  /// The same, but drops the line while the limit is exceeded by a quarter. So callers of `write`
  /// that wait do not cause losses here.
  void offer(std::string line);

  /// The place in the output of a line that is still to be made; later lines wait behind it. Take
  /// it before reading a state, so that no event of a later change overtakes the answer.
  ///
  /// One at a time. Its thread must not call `line_output::write` meanwhile.
  class place {
  public:
    explicit place(line_output&); ///< blocks while the queue is full
    ~place();                     ///< lets the later lines go, also if it was not filled
    place(const place&) = delete;
    place& operator=(const place&) = delete;

    void fill(std::string line);

  private:
    line_output& out_;
  };

  /// Lets a held line go. If a line is given, it replaces the held one.
  struct releaser {
    line_output& out;
    std::uint64_t number;

    void operator()(std::string_view replacement = {}) const;
  };

  /// Like `write`, but the line is written only after the returned function has been called, or at
  /// `finish`. Held lines keep their order. Other lines may overtake them.
  releaser hold(std::string line);
  /// Like `write`, but the line follows the held ones. Later lines do not wait for it.
  void write_after_held(std::string line) { hold(std::move(line))(); }
  /// Makes all later lines wait for those that are held now.
  void follow_held_lines();

  /// `write` does not block any more.
  void stop_waiting();
  /// Writes the rest of the queue, and ends. Idempotent.
  void finish();
  /// Returns the number of queued bytes.
  std::size_t waiting() const;
  /// Returns the number of bytes written.
  std::uint64_t written() const;

  static constexpr std::size_t limit = 16 * 1024 * 1024; ///< unless the setup says otherwise

private:
  struct held_line {
    std::string text; ///< with the lines that follow it
    bool is_released = false;
  };

  void run();
  bool write_all(const std::string& bytes);
  // These require the lock.
  void append(std::string line);
  void enqueue(std::string lines);
  void release_held_lines();
  std::size_t queued() const noexcept { return waiting_.size() + behind_.size() + held_bytes_; }
  bool may_write() const noexcept { return queued() < setup_.limit || broken_ || !waits_; }

  const int fd_;
  const line_output_setup setup_;
  mutable std::mutex mutex_;
  std::condition_variable filled_, drained_;
  std::string waiting_;
  std::string behind_; ///< the lines after a place, while it is taken
  bool place_taken_ = false;
  std::deque<held_line> held_;
  std::size_t held_bytes_ = 0;
  std::size_t followed_ = 0;     ///< the entries of `held_` that a new line waits for
  std::uint64_t first_held_ = 0; ///< the number of its first entry
  std::size_t lost_ = 0;
  std::uint64_t written_ = 0;
  bool waits_ = true;
  bool stopping_ = false;
  bool broken_ = false;
  std::thread writer_;
};

} // namespace rollcall::tool

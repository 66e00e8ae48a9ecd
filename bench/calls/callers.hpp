// The callers of one row. Each makes a call, waits for its reply, and makes the next one.
#pragma once

#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <latch>
#include <string>
#include <thread>
#include <vector>

namespace calls {

[[noreturn]] inline void fail(const std::string& why) {
  fmt::print(stderr, "rollcall_call_bench: {}\n", why);
  std::_Exit(1);
}

inline std::string topic_of(std::size_t size) { return fmt::format("room:{}", size); }
inline std::string key_of(std::size_t member) { return fmt::format("k{:09}", member); }

/// Updates and renewals concern only this many presences, because each interface needs its own.
inline constexpr std::size_t writable = 10;

struct row;

struct caller {
  row& of;
  std::size_t id;
  std::string topic;
  std::string own_key = fmt::format("caller{}", id);
  std::uint64_t calls = 0;

  /// A row that joins does so in each even call, and leaves in the next one.
  bool joins() const { return calls % 2 == 0; }
  std::size_t any_member() const;
  std::size_t writable_member() const { return (id + calls) % writable; }
  /// Counts a reply. Returns false if the row is over.
  bool goes_on();
};

struct row {
  row(std::size_t presences, std::size_t count)
      : size(presences), running(static_cast<std::ptrdiff_t>(count)) {
    for (std::size_t i = 0; i < count; ++i) callers.push_back({*this, i, topic_of(size)});
  }
  /// Gives each caller a thread.
  void in_threads(const std::function<void(caller&)>& call) {
    for (auto& one : callers)
      threads.emplace_back([call, &one] {
        do call(one);
        while (one.goes_on());
      });
  }
  /// Returns the number of calls.
  std::uint64_t end_after(std::chrono::milliseconds duration) {
    std::this_thread::sleep_for(duration);
    is_over = true;
    running.wait();
    for (auto& one : threads) one.join();
    std::uint64_t sum = 0;
    for (const auto& one : callers) sum += one.calls;
    return sum;
  }

  const std::size_t size;
  std::deque<caller> callers;
  std::vector<std::thread> threads;
  std::atomic<bool> is_over{false};
  std::latch running;
};

inline std::size_t caller::any_member() const { return (id + calls * 7919) % of.size; }

inline bool caller::goes_on() {
  if (++calls % 2 != 0 || !of.is_over) return true;
  of.running.count_down();
  return false;
}

} // namespace calls

// Measures how fast joins, leaves and messages of one process reach another, in the same way for
// each library. Each figure is printed as a line: NAME NANOSECONDS.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <concepts>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <new>
#include <string>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <thread>
#include <unistd.h>
#include <vector>

namespace rates {

inline constexpr std::size_t default_sessions = 20'000;
inline constexpr std::size_t room_size = 20;
inline constexpr std::size_t message_bytes = 64;
inline constexpr std::size_t messages = 100'000;
inline constexpr std::size_t messages_in_flight = 2000;
inline constexpr std::size_t topics = 100;
inline constexpr std::size_t rounds = 5;

using counter = std::atomic<std::size_t>;
using operation = std::function<void(std::size_t number)>;

/// The receiver writes this, in memory that both processes share.
struct arrivals {
  counter ready, joins, leaves, messages;
  std::atomic<std::uint16_t> port, second_port;
};

[[noreturn]] inline void fail(const std::string& why) {
  std::cerr << "rates: " << why << '\n';
  std::_Exit(1);
}

inline void wait_for(const counter& arrived, std::size_t count) {
  if (arrived >= count) return;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
  while (arrived < count) {
    if (std::chrono::steady_clock::now() > deadline)
      fail("the receiver has stopped, or something was lost");
    std::this_thread::sleep_for(std::chrono::microseconds{100});
  }
}

/// Runs `receiver` in a process that ends with this one, until it has called `serve`.
/// Requires that no thread has been started.
const arrivals& start_receiver(std::invocable<arrivals&> auto receiver) {
  void* memory =
      mmap(nullptr, sizeof(arrivals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) fail("cannot map shared memory");
  auto& shared = *new (memory) arrivals{};
  const auto child = fork();
  if (child < 0) fail("cannot start the receiver");
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    receiver(shared);
  }
  wait_for(shared.ready, 1);
  return shared;
}

[[noreturn]] inline void serve(arrivals& shared) {
  shared.ready = 1;
  for (;;) pause();
}

struct row {
  std::string name;
  const counter* arrived;
  operation send;
  std::size_t count = default_sessions;
  std::size_t in_flight = count;
};

inline row message_row(std::string name, const arrivals& shared, operation send) {
  return {std::move(name), &shared.messages, std::move(send), messages, messages_in_flight};
}

/// Runs the rows in alternation, prints their medians, and ends both processes. All rounds use the
/// same keys, so `first_join` is the time for keys that are new.
[[noreturn]] inline void measure(std::vector<row> rows) {
  std::map<std::string, std::vector<double>> nanoseconds;
  for (std::size_t round = 0; round < rounds; ++round)
    for (auto& x : rows) {
      const std::size_t before = *x.arrived;
      const auto start = std::chrono::steady_clock::now();
      for (std::size_t i = 0; i < x.count; ++i) {
        if (i >= x.in_flight) wait_for(*x.arrived, before + i + 1 - x.in_flight);
        x.send(i);
      }
      wait_for(*x.arrived, before + x.count);
      const std::chrono::duration<double, std::nano> elapsed =
          std::chrono::steady_clock::now() - start;
      nanoseconds[x.name].push_back(elapsed.count() / static_cast<double>(x.count));
    }
  if (nanoseconds.contains("join")) nanoseconds["first_join"] = {nanoseconds.at("join").front()};
  for (auto& [name, times] : nanoseconds) {
    std::sort(times.begin(), times.end());
    std::cout << name << "_ns " << std::fixed << times[times.size() / 2] << std::endl;
  }
  std::_Exit(0);
}

} // namespace rates

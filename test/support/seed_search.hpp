// The loop over seeds that all modes of rollcall_sim share.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

namespace rollcall::sim {

inline constexpr unsigned default_threads = 2;

/// Calls `run(i)` for each `i` below `count`, on that many threads. Calls `report(i, result)` in
/// the order of `i`, one call at a time, so the output does not depend on the number of threads.
template <class Run, class Report>
void search_seeds(std::uint64_t count, unsigned threads, Run run, Report report) {
  std::atomic<std::uint64_t> next{0};
  std::mutex mutex;
  std::map<std::uint64_t, decltype(run(count))> finished;
  std::uint64_t reported = 0;
  const auto work = [&] {
    for (auto i = next++; i < count; i = next++) {
      auto result = run(i);
      const std::lock_guard guard{mutex};
      finished.emplace(i, std::move(result));
      while (const auto due = finished.extract(reported)) report(reported++, due.mapped());
    }
  };
  std::vector<std::thread> others;
  for (unsigned i = 1; i < threads && i < count; ++i) others.emplace_back(work);
  work();
  for (auto& other : others) other.join();
}

} // namespace rollcall::sim

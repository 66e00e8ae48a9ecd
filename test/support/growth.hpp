// Measures how a cost grows, for the benchmarks that bench/judge-growth judges. Each row does one
// whole job for N and for 10 N, in CPU time of the process. Counters: `exponent` e, for a cost of
// N^e (n log n shows as some 1.1), and `n`, which is 10 N.
#pragma once

#include <benchmark/benchmark.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <iostream>
#include <string>

namespace rollcall::growth_bench {

inline double cpu_seconds() {
  timespec t{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
  return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_nsec) * 1e-9;
}

inline double timed(const std::function<void()>& work) {
  const auto from = cpu_seconds();
  work();
  return cpu_seconds() - from;
}

inline void require(bool ok, const char* what) {
  if (ok) return;
  std::cerr << "growth: " << what << '\n';
  std::abort();
}

inline std::string number(const char* what, std::int64_t i) { return what + std::to_string(i); }

inline void growth(benchmark::State& state, double (*job)(std::int64_t), std::int64_t n) {
  // Each sample does the same amount of work: ten small jobs, or one large job. A single small job
  // may happen to wake none of CAF's workers, and then costs a third of the usual time.
  const auto mean = [job](std::int64_t size, int jobs) {
    double sum = 0;
    for (int i = 0; i < jobs; ++i) sum += job(size);
    return sum / jobs;
  };
  // The least of some runs: other work on the machine only adds.
  const auto least = [mean](std::int64_t size, int jobs) {
    auto best = mean(size, jobs);
    for (auto sum = best * jobs; sum < 0.1;) {
      const auto again = mean(size, jobs);
      sum += (again + 0.02) * jobs; // a job takes time around it, too
      best = std::min(best, again);
    }
    return best;
  };
  for (auto _ : state) {
    const auto small = least(n, 10), large = least(10 * n, 1);
    state.SetIterationTime(large);
    state.counters["exponent"] = std::log10(large / small);
    state.counters["n"] = static_cast<double>(10 * n);
  }
}

inline constexpr auto once = [](auto* row) {
  row->Iterations(1)->UseManualTime()->Unit(benchmark::kMillisecond);
};

} // namespace rollcall::growth_bench

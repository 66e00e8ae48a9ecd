// Common functions of the benchmarks.
#pragma once

#include <benchmark/benchmark.h>

#include <cstdint>
#include <malloc.h>
#include <memory>

namespace rollcall::bench {

constexpr std::uint32_t delta_size = 100; ///< presences that join or leave at once

/// Memory in use by the program, including the allocator's overhead and large blocks with a mapping
/// of their own.
inline double heap_in_use() {
  const auto info = ::mallinfo2();
  return static_cast<double>(info.uordblks + info.hblkhd);
}

/// A registered benchmark. Google Benchmark 1.9.5 has moved this class to another namespace.
using registration = decltype(benchmark::RegisterBenchmark("", static_cast<void (*)(benchmark::State&)>(nullptr)));

/// 1000, 10000, 100000, 1000000.
inline void each_size(registration b) {
  for (const auto n : {1'000, 10'000, 100'000, 1'000'000}) b->Arg(n);
  b->UseRealTime();
}

/// Builds a T of that size, or returns the one built last: Google Benchmark enters a row
/// several times, and building a million presences takes a second. Only the last one is
/// kept.
template <class T>
T& kept(std::int64_t n) {
  static std::unique_ptr<T> last;
  static std::int64_t size = -1;
  if (size != n) {
    last.reset();
    last = std::make_unique<T>(static_cast<std::uint32_t>(n));
    size = n;
  }
  return *last;
}

} // namespace rollcall::bench

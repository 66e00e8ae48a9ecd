// memory_per_actor/N: a tracker holds N presences, each with an actor of its own. The counter
// `bytes` is the growth of the resident memory divided by N, without the actors themselves. The
// counter `reported` is `tracker_stats::memory_bytes` divided by N. The counter `actor` is the
// resident memory of one idle actor.
#include "base/free_memory.hpp"
#include "bench/population.hpp"
#include "rollcall/rollcall.hpp"

#include <benchmark/benchmark.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <string>
#include <thread>
#include <unistd.h>
#include <vector>

namespace {

/// Returns 0 on a system without Linux's /proc.
double resident_bytes() {
  rollcall::give_back_free_memory();
  double total_pages = 0, resident_pages = 0;
  std::ifstream{"/proc/self/statm"} >> total_pages >> resident_pages;
  return resident_pages * static_cast<double>(::sysconf(_SC_PAGESIZE));
}

void memory_per_actor(benchmark::State& state) {
  const auto n = static_cast<std::uint32_t>(state.range(0));
  rollcall::config settings;
  caf::actor_system system{settings};
  const rollcall::scoped_tracker tracker{rollcall::start_tracker(system, {}, {.name = "memory"})
                                             .value()
                                             .with_timeout(std::chrono::minutes{1})};

  // An actor allocates its behavior when it first runs, which must not be counted.
  std::vector<caf::actor> actors;
  actors.reserve(n);
  const auto without_actors = resident_bytes();
  std::atomic<std::uint32_t> started{0};
  for (std::uint32_t i = 0; i < n; ++i)
    actors.push_back(system.spawn([&started]() -> caf::behavior {
      ++started;
      return {[](caf::unit_t) {}};
    }));
  while (started < n) std::this_thread::sleep_for(std::chrono::milliseconds{10});

  const rollcall::meta data{{"status", "online"}, {"device", "web"}};
  const auto before = resident_bytes();
  for (auto _ : state)
    for (std::uint32_t i = 0; i < n; ++i) {
      const auto who = actors[i].address();
      rollcall::compat::anon_send(
          tracker->shard(0),
          rollcall::track_msg{who, rollcall::bench::topic, rollcall::bench::key_of(i), data});
      // A long mailbox would leave gaps in the heap.
      if (i % 32 == 31) static_cast<void>(tracker->stats());
    }
  const auto stats = tracker->stats();
  if (!stats || stats->presences != n) return state.SkipWithError("a track has failed");
  state.counters["bytes"] = (resident_bytes() - before) / n;
  state.counters["actor"] = (before - without_actors) / n;
  state.counters["reported"] = static_cast<double>(stats->memory_bytes) / n;
}
BENCHMARK(memory_per_actor)
    ->Arg(100'000)
    ->Arg(1'000'000)
    ->Iterations(1)
    ->Unit(benchmark::kMillisecond);

} // namespace

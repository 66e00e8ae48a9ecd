// memory_per_presence_remote/N: the heap memory of N presences divided by N,
// as counter `bytes`.
#include "bench/population.hpp"
#include "bench/rows.hpp"

namespace {

using namespace rollcall;
using namespace rollcall::bench;

void memory_per_presence_remote(benchmark::State& state) {
  const auto n = static_cast<std::uint32_t>(state.range(0));
  for (auto _ : state) {
    const auto before = heap_in_use();
    crdt::store held(copy_id(), limits{});
    held.open(owner_id());
    {
      crdt::changes scratch;
      for (const auto& frame : frames_after(make_owner(n), 0)) take_frame(held, frame, scratch);
    }
    state.counters["bytes"] = (heap_in_use() - before) / static_cast<double>(n);
  }
}
BENCHMARK(memory_per_presence_remote)
    ->Apply(each_size)
    ->Iterations(1)
    ->Unit(benchmark::kMillisecond);

} // namespace

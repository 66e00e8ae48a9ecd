// merge_joins/N: merges a delta of 100 into N presences, from the bytes of the
// frame until readers see it.
#include "bench/population.hpp"
#include "bench/rows.hpp"

namespace {

using namespace rollcall;
using namespace rollcall::bench;

void merge_joins(benchmark::State& state) {
  auto& both = kept<pair>(state.range(0));
  for (auto _ : state) {
    state.PauseTiming();
    take_frame(both.copy(), both.leave(delta_size), both.scratch);
    const auto frame = both.join(delta_size);
    state.ResumeTiming();
    take_frame(both.copy(), frame, both.scratch);
  }
  state.SetItemsProcessed(state.iterations() * static_cast<std::int64_t>(delta_size));
}
BENCHMARK(merge_joins)->Apply(each_size);

} // namespace

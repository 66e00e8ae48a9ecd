// wire_join, wire_leave: the bytes of a change in a frame of 100, that is
// the whole frame / 100, uncompressed.
#include "bench/population.hpp"
#include "bench/rows.hpp"
#include "cluster/wire/frame.hpp"

namespace {

using namespace rollcall;
using namespace rollcall::bench;

constexpr std::uint32_t entries = 100;

cluster::frame frame_of(const crdt::store& own, crdt::clock_value from) {
  const limits bounds;
  auto cut = own.begin_answer(from);
  auto piece =
      own.next_piece(cut, {own.self(), 1}, bounds.max_frame_presences, bounds.max_frame_bytes);
  cluster::frame f;
  f.from = own.self();
  f.clocks.emplace_back(own.self(), own.clock());
  f.deltas.push_back(std::move(*piece));
  return f;
}

void report_bytes(benchmark::State& state, const std::string& frame) {
  for (auto _ : state) benchmark::DoNotOptimize(frame.data());
  state.counters["bytes"] = static_cast<double>(frame.size()) / entries;
}

void wire_join(benchmark::State& state) {
  const auto own = make_owner(entries);
  report_bytes(state, cluster::encode(frame_of(own, 0)));
}
BENCHMARK(wire_join)->UseRealTime()->Iterations(1);

void wire_leave(benchmark::State& state) {
  auto own = make_owner(entries);
  const auto joined = own.clock();
  std::mt19937 random{13};
  for (const auto n : shuffled(entries, random)) untrack(own, n);
  report_bytes(state, cluster::encode(frame_of(own, joined)));
}
BENCHMARK(wire_leave)->UseRealTime()->Iterations(1);

} // namespace

#include "test/sim/program/modes.hpp"

#include "test/sim/mesh/cut_storms.hpp"
#include "test/sim/mesh/installations.hpp"
#include "test/sim/scenarios/key_runs.hpp"
#include "test/sim/scenarios/line_runs.hpp"
#include "test/sim/scenarios/load_runs.hpp"

namespace rollcall::sim {

namespace {

/// Calls `print(seed, what)` for each run that throws a violation. Returns their number.
template <class Run, class Print>
std::uint64_t count_violations(const arguments& a, Run run, Print print) {
  const auto try_run = [&](std::uint64_t seed, std::ostream* out) {
    return violation_of([&] { run(seed, out); });
  };
  std::uint64_t failed = 0;
  for_each_seed(a, try_run, [&](std::uint64_t seed, const std::string& what) {
    if (what.empty()) return;
    ++failed;
    print(seed, what);
  });
  return failed;
}

} // namespace

int print_totals(std::uint64_t runs, std::uint64_t failed) {
  std::cout << runs - failed << " passed, " << failed << " failed\n";
  return failed == 0 ? 0 : 1;
}

int run_cuts(const arguments& a) {
  const auto run =
      a.starts ? cluster::mesh::test::installation_run : cluster::mesh::test::storm_of_cuts;
  std::uint64_t failed = 0;
  std::uint64_t first_failed = 0;
  for_each_seed(a, run, [&](std::uint64_t seed, const std::string& what) {
    if (!what.empty() && failed++ == 0) first_failed = seed;
    if (!what.empty() || !a.only.empty())
      std::cout << "seed " << seed << (what.empty() ? ": passed" : ": failed: ") << what << '\n';
  });
  if (a.only.empty() && failed > 0)
    std::cout << "replay the first: rollcall_sim " << (a.starts ? "--starts" : "--cuts")
              << " --verbose --seed " << first_failed << '\n';
  return print_totals(count_of(a), failed);
}

int run_keys(const arguments& a) {
  const auto print = [](std::uint64_t seed, const std::string& what) {
    std::cout << "rollcall_sim --keys --seed " << seed << ": " << what << '\n';
  };
  return print_totals(count_of(a), count_violations(a, run_with_keys, print));
}

int run_lines(const arguments& a) {
  std::mutex mutex;
  transfer_cost highest;
  const auto run = [&](std::uint64_t seed, std::ostream* out) {
    const auto cost = join_over_slow_line(slow_line::drawn(seed), out);
    const std::lock_guard guard{mutex};
    highest = {std::max(highest.time, cost.time), std::max(highest.bytes, cost.bytes)};
  };
  const auto failed = count_violations(a, run, [](std::uint64_t seed, const std::string& what) {
    const auto line = slow_line::drawn(seed);
    std::cout << "seed " << line.seed << " (" << line.peers << " peers, " << line.shards
              << " shards, " << line.kbit_per_second << " kbit/s, round trip "
              << line.round_trip.count() << " ms, buffer " << line.buffer_time.count() << " ms, "
              << line.loss_percent << " % loss): failed: " << what << '\n';
  });
  std::cout << "at most " << highest.time << " times the time and " << highest.bytes
            << " times the bytes that a line needs\n";
  return print_totals(count_of(a), failed);
}

int run_loads(const arguments& a) {
  const auto run = [](std::uint64_t seed, std::ostream* out) {
    run_under_load(steady_load::drawn(seed), out);
  };
  const auto print = [](std::uint64_t seed, const std::string& what) {
    const auto load = steady_load::drawn(seed);
    std::cout << "seed " << load.seed << " (" << load.nodes << " nodes, " << load.shards
              << " shards; " << load.updates << " updates, " << load.dispatches << " dispatches, "
              << load.visits << " visits and " << load.syncs << " syncs per second; a burst of "
              << load.burst << ", " << load.restarts << " restarts, a round trip of "
              << load.round_trip.count() << " us; a handler of " << load.handler.count() << " us, "
              << load.subscribers << " subscribers of up to " << load.subscriber.count()
              << " us): failed: " << what << '\n';
  };
  return print_totals(count_of(a), count_violations(a, run, print));
}

} // namespace rollcall::sim

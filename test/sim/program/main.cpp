// rollcall_sim: see --help.
#include "sim/shrink.hpp"
#include "test/sim/program/arguments.hpp"
#include "test/sim/program/canaries.hpp"
#include "test/sim/program/modes.hpp"
#include "test/sim/program/scale.hpp"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

namespace {

using namespace rollcall::sim;
using clock_type = std::chrono::steady_clock;

struct tally {
  std::uint64_t passed = 0, failed = 0;
  std::vector<double> periods;
  std::optional<std::uint64_t> first_failed;
};

unsigned long long ull(std::uint64_t x) { return x; }

void note(std::uint64_t seed, const outcome& was, const arguments& a, tally& sum) {
  if (was.passed()) {
    ++sum.passed;
    sum.periods.push_back(was.periods);
    if (!a.only.empty())
      std::printf("seed %llu: passed; agreement after %.2f of at most %.0f periods, %llu events, "
                  "digest %016llx\n",
                  ull(seed), was.periods, was.allowed, ull(was.count.events), ull(was.digest));
    return;
  }
  ++sum.failed;
  std::printf("seed %llu: failed: %s\n", ull(seed), was.what.c_str());
  std::fflush(stdout);
  if (!sum.first_failed) sum.first_failed = seed;
}

void show_short(std::uint64_t seed, const arguments& a) {
  const rollcall::with_canary in{a.canary};
  std::fprintf(stderr, "shrinking seed %llu\n", ull(seed));
  const auto small = shrink(drawn(seed, a.mix));
  if (small.invariant.empty()) return;
  std::printf("shrunk in %zu tries, it fails still with %s:\n%s", small.tries,
              small.invariant.c_str(), in_words(small.story).c_str());
  const auto was = play(small.story, a.verbose ? &std::cout : nullptr);
  std::cout.flush();
  const auto end = was.passed() ? play_in_other_order(small.story, was) : was;
  std::printf("%s\n", end.what.c_str());
}

/// Checks L1 over many runs: half of them agree within half a period.
bool median_holds(const tally& sum) {
  return sum.periods.size() < 1000 || sum.periods[sum.periods.size() / 2] < .5;
}

int tell(const story& s, const arguments& a) {
  const rollcall::with_canary in{a.canary};
  const auto what = violation_of([&] { s.tell(a.verbose ? &std::cout : nullptr); });
  std::cout << "story " << s.name << (what.empty() ? ": passed" : ": failed: ") << what << '\n';
  return print_totals(1, what.empty() ? 0 : 1);
}

int simulate(const arguments& a) {
  tally sum;
  const auto all = count_of(a);
  if (a.only.empty())
    std::printf("seeds %llu to %llu%s\n", ull(a.from), ull(a.from + all - 1), a.mix_text.c_str());
  const auto cpu = std::clock();
  auto told = clock_type::now();
  const auto run_seed = [&](std::uint64_t seed, std::ostream* out) {
    return run(seed, a.mix, out);
  };
  for_each_seed(a, run_seed, [&](std::uint64_t seed, const outcome& was) {
    note(seed, was, a, sum);
    if (const auto t = clock_type::now(); t - told > std::chrono::seconds{5}) {
      told = t;
      std::fprintf(stderr, "%llu of %llu seeds, %llu failed\n", ull(sum.passed + sum.failed),
                   ull(all), ull(sum.failed));
    }
  });
  if (a.only.empty() && !sum.periods.empty()) {
    const auto took = static_cast<double>(std::clock() - cpu) * 1000 / CLOCKS_PER_SEC;
    std::sort(sum.periods.begin(), sum.periods.end());
    auto at = [&](double part) {
      const auto n = sum.periods.size();
      return sum.periods[std::min(n - 1, static_cast<std::size_t>(part * static_cast<double>(n)))];
    };
    std::printf("%.2f ms of CPU a seed; periods from healing to agreement: p50 %.2f, p90 %.2f, "
                "p99 %.2f, max %.2f\n",
                took / static_cast<double>(all), at(.5), at(.9), at(.99), at(1));
    if (!median_holds(sum)) {
      ++sum.failed;
      std::printf("L1: half of the runs take half a period or more to agree\n");
    }
  }
  if (sum.first_failed) {
    if (a.shrink) show_short(*sum.first_failed, a);
    const auto replay = "rollcall_sim --seed " + std::to_string(*sum.first_failed) + a.mix_text;
    std::printf("replay the first: %s --verbose\n", replay.c_str());
  }
  return print_totals(sum.passed + sum.failed, sum.failed);
}

int run_mode(const rollcall::test::long_options& given) {
  const auto a = read_arguments(given);
  if (a.canaries) return show_canaries(a);
  if (a.scale != 0) {
    const auto what = run_scale(a.scale, a.only.empty() ? 1 : a.only.front());
    if (!what.empty()) std::cout << "failed: " << what << '\n';
    return print_totals(1, what.empty() ? 0 : 1);
  }
  if (a.mode) return a.mode(a);
  return a.tale ? tell(*a.tale, a) : simulate(a);
}

/// The server has the simulation of gateways, in a program beside this one.
int run_gateway_sim(char** argv) {
  auto program = std::filesystem::path{argv[0]}.replace_filename("rollcall_gateway_sim").string();
  argv[1] = program.data();
  ::execvp(argv[1], argv + 1);
  std::fprintf(stderr, "rollcall_sim: cannot start %s (%s): build it with the server\n", argv[1],
               std::strerror(errno));
  return 2;
}

} // namespace

int main(int argc, char** argv) {
  if (argc > 1 && argv[1] == std::string_view{"gateway"}) return run_gateway_sim(argv);
  return rollcall::test::run_program(usage(), argc, argv, run_mode);
}

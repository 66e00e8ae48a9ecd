#include "test/sim/program/canaries.hpp"

#include "test/sim/program/modes.hpp"

#include <functional>
#include <string>
#include <thread>

namespace rollcall::sim {

std::string violation_of(const std::function<void()>& run) {
  try {
    run();
  } catch (const violation& v) {
    return v.what();
  }
  return {};
}

namespace {

constexpr std::uint64_t most_seeds = 1000;

/// Returns the first violation with that bug, of its story or of a seed; empty if there is none.
std::string hunt(const canary_row& c, const arguments& a) {
  const with_canary in{c.what};
  for (auto& s : all_stories()) {
    if (c.what != bug::none && s.name != c.name) continue;
    if (auto what = violation_of([&] { s.tell(nullptr); }); !what.empty()) return what;
  }
  auto m = a.mix;
  m.wall_time = c.what == bug::wall_clock;
  for (auto seed = a.from; seed < a.from + most_seeds; ++seed)
    if (const auto was = run(seed, m); !was.passed())
      return was.what + " (seed " + std::to_string(seed) + ")";
  return {};
}

} // namespace

int show_canaries(const arguments& a) {
  if (const auto what = hunt({"", bug::none, ""}, a); !what.empty()) {
    std::cout << "a run fails without any bug: " << what << '\n';
    return 1;
  }
  std::uint64_t missed = 0;
  const auto try_bug = [&](std::uint64_t i) { return hunt(canary_rows[i], a); };
  const auto report = [&](std::uint64_t i, const std::string& what) {
    const bool caught = !invariant_of(what).empty();
    missed += !caught;
    std::cout << canary_rows[i].name << (caught ? ": " : ": NOT CAUGHT ") << what << std::endl;
  };
  search_seeds(std::size(canary_rows), std::thread::hardware_concurrency(), try_bug, report);
  return print_totals(std::size(canary_rows), missed);
}

} // namespace rollcall::sim

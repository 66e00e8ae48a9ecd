// Shows that the exhaustive search can fail: enables each bug of the data layer (test/tree/canaries), and
// prints where the search finds it.
//
//     test_exhaustive_canaries
//
// Exit code 1 if a bug is not found.
#include "test/sim/program/canary.hpp"
#include "test/system/exhaustive/shapes.hpp"

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <stdexcept>
#include <string>

using namespace rollcall;
using namespace rollcall::exhaustive;

namespace {

struct row {
  const char* name;
  bug what;
  /// The shape that is explored first. Each shape that does not show the bug is explored in full.
  const char* shown_by;
};

constexpr row table[] = {
    {"two_clocks", bug::two_clocks, "six/log-1000"},
    {"part_order", bug::part_order, "two-keys/log-0"},
    {"unique", bug::unique, "six/log-1000"},
    {"older_wins", bug::older_wins, "six/log-1000"},
    {"over_a_gap", bug::over_a_gap, "two-keys/log-0"},
    {"short_log", bug::short_log, "six/log-2"},
    {"lost_chunk", bug::lost_chunk, "two-keys/log-0"},
    {"dead_uncovered", bug::dead_uncovered, "six/log-1000"},
    {"twin_leave", bug::twin_leave, "six/log-1000"},
    {"held_update", bug::held_update, "one-tab/log-1000"},
    {"held_last", bug::held_last, "two-tabs/log-1000"},
    {"shrinking", bug::shrinking, "six/log-1000"},
};

/// Returns the shape and the violated invariant; empty if the search does not find the bug.
std::string caught(const row& canary) {
  auto shapes = settings(false);
  std::stable_partition(shapes.begin(), shapes.end(),
                        [&](const setting& x) { return x.name == canary.shown_by; });
  canary_alive = canary.what;
  for (const auto& x : shapes) {
    try {
      explore(x, 60'000'000);
    } catch (const std::runtime_error& e) {
      canary_alive = bug::none;
      const std::string story = e.what();
      return story.substr(0, story.find('\n'));
    }
  }
  canary_alive = bug::none;
  return {};
}

} // namespace

int main() {
  std::size_t missed = 0;
  for (const auto& x : table) {
    const auto where = caught(x);
    missed += where.empty();
    std::printf("%-16s %s\n", x.name, where.empty() ? "NOT FOUND" : where.c_str());
    std::fflush(stdout);
  }
  std::printf("%zu of %zu found\n", std::size(table) - missed, std::size(table));
  return missed == 0 ? 0 : 1;
}

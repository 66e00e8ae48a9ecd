// Shows that the exhaustive search can fail: enables each bug of the data layer (test/canaries), and
// prints where the search finds it.
//
//     test_exhaustive_canaries
//
// Exit code 1 if a bug is not found.
#include "tools/sim/canary.hpp"
#include "test/exhaustive/shapes.hpp"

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
};

constexpr row table[] = {
    {"two_clocks", bug::two_clocks}, {"part_order", bug::part_order},
    {"unique", bug::unique},         {"older_wins", bug::older_wins},
    {"over_a_gap", bug::over_a_gap}, {"short_log", bug::short_log},
    {"lost_chunk", bug::lost_chunk}, {"dead_uncovered", bug::dead_uncovered},
    {"twin_leave", bug::twin_leave}, {"shrinking", bug::shrinking},
};

/// Returns the shape and the violated invariant; empty if the search does not find the bug.
std::string caught(bug what) {
  canary_alive = what;
  for (const auto& x : settings(false)) {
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
    const auto where = caught(x.what);
    missed += where.empty();
    std::printf("%-16s %s\n", x.name, where.empty() ? "NOT FOUND" : where.c_str());
    std::fflush(stdout);
  }
  std::printf("%zu of %zu found\n", std::size(table) - missed, std::size(table));
  return missed == 0 ? 0 : 1;
}

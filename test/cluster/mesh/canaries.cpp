// The random runs of name_storms.hpp and cut_storms.hpp find each bug that can be built into the
// mesh (test/tree/canaries), with the expected violation. The same runs pass without the bug.
#include "test/sim/program/canary.hpp"
#include "test/support/catch.hpp"
#include "test/sim/mesh/cut_storms.hpp"
#include "test/sim/mesh/name_storms.hpp"
#include "test/sim/mesh/narrow_paths.hpp"
#include "test/sim/mesh/wide_area.hpp"

#include <cstdio>
#include <string>

using namespace rollcall;
using namespace rollcall::cluster::mesh::test;

namespace {

struct row {
  bug what;
  const char* name;
  const char* found; ///< how the violation begins
  std::string (*run)(std::uint64_t seed) = name_storm;
};

std::string cuts(std::uint64_t seed) { return storm_of_cuts(seed); }

constexpr row rows[] = {
    {bug::lost_in_line, "lost_in_line", "lost for a second"},
    {bug::no_quota, "no_quota", "quota"},
    {bug::dead_for_ever, "dead_for_ever", "forgets"},
    {bug::first_address, "first_address", "healed"},
    {bug::self_dropped, "self_dropped", "healed"},
    {bug::asked_once, "asked_once", "islands"},
    {bug::age_ends, "age_ends", "ended"},
    {bug::unvouched, "unvouched", "believed"},
    {bug::no_vouch, "no_vouch", "islands"},
    {bug::strangers_merge, "strangers_merge", "ended"},
    {bug::stays_around, "stays_around", "direct", cuts},
    {bug::around_twice, "around_twice", "links", cuts},
    {bug::newcomer_unasked, "newcomer_unasked", "around", cuts},
    {bug::closing_is_final, "closing_is_final", "around", cuts},
    {bug::same_path, "same_path", "relayed", narrow_path_run},
    {bug::path_forgotten, "path_forgotten", "flapping", narrow_path_run},
    {bug::slow_redial, "slow_redial", "absent", address_change_run},
};

constexpr bool all_have_a_row() {
  for (auto b = static_cast<int>(bug::end) + 1; b < static_cast<int>(bug::mesh_end); ++b) {
    bool found = false;
    for (const auto& x : rows) found = found || x.what == static_cast<bug>(b);
    if (!found) return false;
  }
  return true;
}
static_assert(all_have_a_row(), "a bug that can be built into the mesh has no row here");

constexpr std::uint64_t most_seeds = 400;

} // namespace

TEST_CASE("each bug of the mesh is found by the random runs") {
  for (const auto& x : rows) {
    INFO(x.name);
    std::string violation;
    std::uint64_t seed = 0;
    while (violation.empty() && seed < most_seeds) {
      const with_canary bug{x.what};
      violation = x.run(++seed);
    }
    std::printf("| %s | %llu | %s |\n", x.name, static_cast<unsigned long long>(seed),
                violation.substr(0, violation.find('\n')).c_str());
    CHECK(violation.substr(0, std::string{x.found}.size()) == x.found);
    CHECK(x.run(seed) == ""); // the same run without the bug
  }
}

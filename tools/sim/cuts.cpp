#include "tools/sim/cuts.hpp"

#include "sim/mesh/cut_storms.hpp"
#include "sim/mesh/installations.hpp"

#include <cstdio>
#include <iostream>
#include <string>

namespace rollcall::sim {

int run_cuts(const arguments& a) {
  const auto run =
      a.starts ? cluster::mesh::test::installation_run : cluster::mesh::test::storm_of_cuts;
  const auto command =
      std::string{"rollcall_sim "} + (a.starts ? "--starts" : "--cuts") + " --verbose --seed ";
  std::uint64_t failed = 0;
  std::string replay;
  for (std::uint64_t i = 0; i < count_of(a); ++i) {
    const auto seed = seed_at(a, i);
    const auto what = run(seed, a.verbose ? &std::cout : nullptr);
    std::cout.flush();
    const auto number = std::to_string(seed);
    if (what.empty()) {
      if (!a.only.empty()) std::printf("seed %s: passed\n", number.c_str());
      continue;
    }
    ++failed;
    if (replay.empty()) replay = command + number;
    std::printf("seed %s: failed: %s\n", number.c_str(), what.c_str());
    std::fflush(stdout);
  }
  if (a.only.empty() && failed > 0) std::printf("replay the first: %s\n", replay.c_str());
  std::printf("%llu passed, %llu failed\n", static_cast<unsigned long long>(count_of(a) - failed),
              static_cast<unsigned long long>(failed));
  return failed == 0 ? 0 : 1;
}

} // namespace rollcall::sim

// A seed must give the same run with every compiler and on every CPU, or a failure cannot be
// replayed elsewhere. The fingerprints cover every event and every byte of every frame.
//
// An intended change of the protocol or of the simulation changes them. Then copy the new values
// from the output of this test, and check them with both g++ and clang.
#include "sim/run.hpp"
#include "test/support/catch.hpp"

#include <cstdint>

TEST_CASE("seeds give their recorded fingerprints", "[large]") {
  using namespace rollcall::sim;
  const auto fingerprint = [](const mix& faults, std::uint64_t seeds) {
    std::uint64_t sum = 0;
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) sum = sum * 31 + run(seed, faults).digest;
    return sum;
  };
  mix all;
  std::uint64_t of_single_faults = 0;
  for (const auto& kind : all_faults()) {
    all.faults.push_back(&kind);
    mix single;
    single.faults = {&kind};
    of_single_faults = of_single_faults * 31 + fingerprint(single, 4);
  }
  CHECK(of_single_faults == 0x64582b3de383fe45U);
  CHECK(fingerprint(all, 60) == 0x1ada718acfd1be12U);
}

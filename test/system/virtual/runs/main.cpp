// test_virtual_runs FIRST COUNT [--trace]: runs that many seeds, and prints those that fail.
#include "test/system/virtual/runs/first_calls.hpp"
#include "test/system/virtual/runs/freeze.hpp"
#include "test/system/virtual/runs/run.hpp"

#include <cstdlib>

int main(int argc, char** argv) {
  const bool prints_traces = argc == 4 && std::string_view{argv[3]} == "--trace";
  if (argc != 3 && !prints_traces) {
    fmt::print(stderr, "usage: {} FIRST COUNT [--trace]\n", argv[0]);
    return 2;
  }
  const auto first = std::strtoull(argv[1], nullptr, 10);
  const auto count = std::strtoull(argv[2], nullptr, 10);
  unsigned failed = 0;
  for (auto seed = first; seed != first + count; ++seed) {
    std::string failure;
    { // A thread has one virtual cluster at a time.
      runs::run one{seed};
      failure = one.execute();
      if (prints_traces) fmt::print("{}", one.net().trace());
    }
    for (const auto play : {runs::run_freeze, runs::run_first_calls}) {
      if (!failure.empty()) break;
      const auto result = play(seed);
      failure = result.failure;
      if (prints_traces) fmt::print("{}", result.trace);
    }
    if (failure.empty()) continue;
    fmt::print(stderr, "{}; replay: {} {} 1 --trace\n", failure, argv[0], seed);
    ++failed;
  }
  fmt::print(stderr, "{} of {} seeds failed\n", failed, count);
  return failed == 0 ? 0 : 1;
}

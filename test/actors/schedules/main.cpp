// Checks the contract of the actors (docs/cpp/service.md, "Supervision") with random schedules.
//
//     test_schedules FIRST_SEED COUNT
//
// A seed fixes the steps of a schedule, but not the timing of the threads. A schedule mostly waits
// for links, so run many processes side by side:
//
//     seq 1 500 10000 | xargs -P 20 -I {} test_schedules {} 500
#include "test/actors/schedules/world.hpp"

#include <cstdlib>
#include <future>

int main(int argc, char** argv) {
  const auto count = argc == 3 ? std::strtoull(argv[2], nullptr, 10) : 0;
  if (count == 0) {
    fmt::print(stderr, "usage: test_schedules FIRST_SEED COUNT\n");
    return 2;
  }
  const auto first = std::strtoull(argv[1], nullptr, 10);
  rollcall::send_notices_to([](const rollcall::notice& notice) {
    schedules::note("  " + to_string(notice));
    schedules::require(notice.what != "slow_end", "an exit waits only for callbacks that run");
  });
  for (auto seed = first; seed < first + count; ++seed) {
    schedules::begin_schedule(seed);
    auto run = std::async(std::launch::async, [seed] { schedules::world{seed}.run(); });
    schedules::require(run.wait_for(3 * schedules::patience) == std::future_status::ready,
                       "the last step returns");
    run.get();
  }
  rollcall::send_notices_to(nullptr);
  fmt::print("{} schedules passed\n", count);
}

#include "base/running_clock.hpp"

#include "test/support/catch.hpp"

namespace running_time {
namespace {

using rollcall::cluster::running_clock;
using namespace std::chrono_literals;

struct observed_clock {
  observed_clock() { clock.skip_to(real); }
  /// Returns the running time since the start.
  running_clock::duration read_after(running_clock::duration gap) {
    return clock.read(real += gap) - start;
  }

  const running_clock::time_point start{1h};
  running_clock::time_point real = start;
  running_clock clock;
};

TEST_CASE("running time counts in full while the ticks come, even if they are a little late") {
  observed_clock x;
  const auto gap = GENERATE(1ms, 400ms, 600ms);
  for (int ticks = 1; ticks <= 100; ++ticks) REQUIRE(x.read_after(gap) == ticks * gap);
}

TEST_CASE("a freeze of any length counts for much less than the shortest lease") {
  observed_clock x;
  const auto length = GENERATE(601ms, 3000ms, 86'400'000ms);
  CHECK(x.read_after(length) == 5ms);
  x.read_after(400ms);
  CHECK(x.read_after(400ms) == 805ms);
  CHECK(x.read_after(length) == 810ms);
}

TEST_CASE("running time passes in a process that runs for only a moment in each second") {
  observed_clock x;
  for (int seconds = 0; seconds < 20; ++seconds) x.read_after(1s);
  CHECK(x.read_after(1s) > 8s);
}

} // namespace
} // namespace running_time

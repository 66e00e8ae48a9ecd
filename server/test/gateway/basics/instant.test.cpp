#include "gateway/basics/instant.hpp"

#include "test/support/catch.hpp"

TEST_CASE("a past real time keeps its place before, in or after a freeze") {
  using namespace std::chrono_literals;
  using rollcall::gateway::running_time_at;
  const rollcall::gateway::instant start{1h};
  rollcall::cluster::running_clock clock;
  clock.skip_to(start);
  for (const auto real : {300ms, 10'300ms, 10'600ms}) clock.read(start + real);
  CHECK(running_time_at(clock, start + 100ms) == start + 100ms);
  CHECK(running_time_at(clock, start + 5s) == start + 305ms);
  CHECK(running_time_at(clock, start + 10'500ms) == start + 505ms);
}

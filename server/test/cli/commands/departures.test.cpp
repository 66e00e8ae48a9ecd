// The table of why clients of a gateway went away.
#include "cli/commands/departures.hpp"

#include "test/support/catch.hpp"

#include <cstdint>

namespace {

rollcall::story_entry local_leave_of(std::uint64_t actor) {
  rollcall::story_entry x;
  x.what = rollcall::story_event::left;
  x.reason = rollcall::leave_reason::ended;
  x.who.actor = actor;
  return x;
}

} // namespace

TEST_CASE("the cause of a departure belongs to the local leave of that actor only") {
  using namespace rollcall;
  tool::record_departure(7, "the client closed the connection");
  CHECK(tool::find_departure(local_leave_of(7)) == "the client closed the connection");
  CHECK(tool::find_departure(local_leave_of(8)).empty());
  auto remote = local_leave_of(7); // another node has an actor with the same ID
  remote.cause = story_cause::heartbeat;
  CHECK(tool::find_departure(remote).empty());
  auto update = local_leave_of(7);
  update.reason = leave_reason::updated;
  CHECK(tool::find_departure(update).empty());
}

TEST_CASE("only the most recent departures are remembered") {
  using namespace rollcall::tool;
  constexpr std::uint64_t first = 1'000'000;
  for (std::uint64_t i = 0; i <= max_departures; ++i) record_departure(first + i, "idle");
  CHECK(find_departure(local_leave_of(first)).empty());
  CHECK(find_departure(local_leave_of(first + 1)) == "idle");
}

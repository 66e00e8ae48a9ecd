#include "actors/service/roster_reads.hpp"

#include "test/support/fixture.hpp"

namespace roster_read_tests {

using rollcall::actors::roster_reads;

TEST_CASE("a roster's topic can be read while another one is locked") {
  roster_reads reads;
  const roster_reads::locked_topic large{reads, "large"};
  std::thread{[&] { const roster_reads::locked_topic small{reads, "small"}; }}.join();
  CHECK(reads.topics() == std::vector<std::string>{"large"});
}

TEST_CASE("a roster repeats only the listed changes that its new state has skipped") {
  fixture::test_system system;
  const auto lobby = system.started();
  REQUIRE(lobby.track(system.idle(), "room", "ada"));
  roster_reads reads;
  roster_reads::locked_topic room{reads, "room"};
  REQUIRE(room.record({}, lobby.list("room"), {}, 1));
  CHECK(room.undone(1, {}, {}).joins.empty());
  CHECK(room.undone(2, lobby.list("room"), {}).joins.empty());
  const auto visit = room.undone(2, {}, {});
  CHECK(visit.joins.size() == 1);
  CHECK(room.undone(2, {}, visit).joins.empty());
  room.forget(visit);
  CHECK(room.undone(3, {}, {}).joins.empty());
}

} // namespace roster_read_tests

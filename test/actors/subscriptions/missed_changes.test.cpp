#include "actors/subscriptions/missed_changes.hpp"

#include "test/support/fixture.hpp"

#include <map>

namespace {

/// A room in which the clock of a presence's ref counts its updates.
struct missed_room {
  void update(std::uint64_t user) {
    const auto version = [user](std::uint64_t clock) {
      return rollcall::presence{"room", std::to_string(user), {{}, user},
                                {},     {{user, 0}, clock},   rollcall::ref{}};
    };
    const auto before = version(clocks[user]++);
    missed.add({{"room",
                 {rollcall::join{version(clocks[user])}},
                 {{before, rollcall::leave_reason::updated}}}});
  }

  rollcall::actors::missed_changes missed;
  std::map<std::uint64_t, std::uint64_t> clocks;
};

} // namespace

TEST_CASE_METHOD(missed_room, "missed_changes: followers that fall behind one by one share them") {
  std::vector<rollcall::actors::missed_changes::position> positions;
  for (std::uint64_t user = 0; user < 50; ++user) {
    positions.push_back(missed.mark(1));
    update(user);
  }
  CHECK(missed.stored_keys() == 50);
  for (std::size_t i = 0; i < 50; ++i) {
    CHECK(missed.since(positions[i]).at(0).joins.size() == 50 - i);
    missed.release(positions[i]);
  }
  update(0);
  CHECK(missed.stored_keys() == 0);
}

TEST_CASE_METHOD(missed_room, "missed_changes: a catch-up does not repeat the work of later ones") {
  for (int follower = 0; follower < 20; ++follower) {
    missed.mark(1);
    for (std::uint64_t user = 0; user < 5; ++user) update(user);
  }
  for (auto position = missed.latest(); position != 0; --position) {
    CHECK(missed.since(position).at(0).leaves.at(0).ref.clock == position - 1);
    CHECK(missed.stored_keys() == 5 * position);
    missed.release(position);
  }
}

TEST_CASE_METHOD(missed_room, "missed_changes: a follower that never reads holds bounded memory") {
  const auto stuck = missed.mark(1);
  for (int round = 0; round < 100; ++round) {
    const auto brief = missed.mark(1);
    for (std::uint64_t user = 0; user < 5; ++user) update(user);
    missed.release(brief);
  }
  CHECK(missed.stored_keys() == 10);
  const auto all = missed.since(stuck).at(0);
  CHECK(all.leaves.at(4).ref.clock == 0);
  CHECK(all.joins.at(4).ref.clock == 100);
  CHECK(all.joins.at(4).prev_ref == all.leaves.at(4).ref);
}

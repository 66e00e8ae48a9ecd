// The reports of several frames, as one report.
#include "cluster/gossip/frame_batch.hpp"

#include "test/crdt/world.hpp"
#include "test/support/catch.hpp"

TEST_CASE("a batch gives a presence the reason of its actor's exit only if that exit removed it") {
  using namespace rollcall;
  crdt::store owner{rollcall::test::peer, {}};
  crdt::changes tracked;
  owner.track("room", "ada", 1, rollcall::test::some_meta(0), tracked);
  const auto ada = tracked.at(0).what;
  const crdt::change join{ada, true};
  const auto leave = [ada](leave_reason why) { return crdt::change{ada, false, why}; };
  // Returns what a busy node reports if each of these arrives in a frame of its own.
  const auto sum_of = [&](const std::vector<crdt::changes>& frames) {
    cluster::frame_batch batch;
    for (const auto& changes : frames) {
      cluster::actions step;
      step.table = &owner.table();
      step.reports.push_back({rollcall::test::peer, changes});
      batch.add(std::move(step));
    }
    return batch.take().reports.at(0).changes;
  };
  const crdt::changes update{leave(leave_reason::updated), join};
  const crdt::changes exit{leave(leave_reason::ended)};

  CHECK(sum_of({update, exit}) == exit);
  const auto after_return = sum_of({update, {leave(leave_reason::untracked)}, {join}, exit});
  REQUIRE(after_return.size() == 1);
  CHECK(!after_return[0].join);
  CHECK(after_return[0].why != leave_reason::ended);
}

TEST_CASE("a batch reports a restored presence after the takeover of its former self") {
  using namespace rollcall;
  crdt::store owner{rollcall::test::peer, {}};
  crdt::changes tracked;
  for (const auto* key : {"ada", "bob"})
    owner.track("room", key, 1, rollcall::test::some_meta(0), tracked);
  const auto former = owner.table().view(tracked.at(0).what);
  const std::string meta{former.meta().bytes()};
  owner.track({0, "room", "ada", 2, meta, former.ref(), {}}, tracked);
  const cluster::report earlier{rollcall::test::peer, {tracked.at(1)}};
  const cluster::report takeover{{"c", {1, 1}}, {{tracked.at(0).what, false, leave_reason::moved}}};
  const cluster::report restored{rollcall::test::peer, {tracked.at(2)}};
  cluster::frame_batch batch;
  for (const auto& one : {earlier, takeover, restored}) {
    cluster::actions step;
    step.table = &owner.table();
    step.reports.push_back(one);
    batch.add(std::move(step));
  }
  CHECK(batch.take().reports.back().changes == restored.changes);
}

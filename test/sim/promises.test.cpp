#include "sim/promises.hpp"

#include "test/cluster/gossip/running_cluster.hpp"
#include "test/support/catch.hpp"

#include <chrono>

TEST_CASE("the check L4 reports a late copy, unless that very copy was dropped") {
  using rollcall::tracker_event_kind;
  namespace sim = rollcall::sim;
  rollcall::cluster::test::running_cluster nodes{sim::settings::calm(3)};
  const auto& shard = nodes.machine(0);
  // Only the check learns of node 1's change, so the shard never says that it is behind.
  const auto check_after = [&](tracker_event_kind event, int node) {
    sim::behind_watch watch;
    watch.announced(shard, nodes.machine(1).self(), 1);
    rollcall::cluster::actions did;
    did.events.push_back({event, nodes.machine(node).self()});
    watch.forget_dropped(did);
    for (int tick = 0; tick < 100; ++tick) watch.check(shard, std::chrono::seconds{1});
  };
  CHECK_NOTHROW(check_after(tracker_event_kind::replica_permdown, 1));
  CHECK_THROWS_AS(check_after(tracker_event_kind::replica_permdown, 2), sim::violation);
  CHECK_THROWS_AS(check_after(tracker_event_kind::replica_up, 1), sim::violation);
}

// The scenarios of upstream's tests of Replica: a shard marks another replica as up, down or
// permdown, depending on the frames that it receives.
#include "cluster/gossip/gossip.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/gossip/others.hpp"
#include "test/system/regression/pair.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

namespace {

const replica_id us{"us", {1, 1}}, them{"them", {7, 7}};

/// A machine that gets its ticks in time.
struct machine : regression::net {
  gossip& g = start(us.name, us.inc);

  /// Stops at the last tick that is not after `t`.
  void run_until(instant t) { run_for(t - t % options.broadcast_period - now); }
  void hear_from(const replica_id& who) {
    give(us.name, frame_in{cluster::test::heartbeat_of(who)});
  }
  bool happened(tracker_event_kind what) const {
    return events.size() == 1 && events[0].second.what == what && events[0].second.whose == them;
  }
  std::optional<replica_status> status() const {
    for (auto& x : g.replicas())
      if (x.id == them) return x.status;
    return std::nullopt;
  }
};

} // namespace

TEST_CASE("replica: its id consists of name and incarnation") {
  machine m;
  CHECK(m.g.self() == replica_id{"us", {1, 1}});
  CHECK(m.g.replicas().at(0).id == m.g.self());
  CHECK(to_string(replica_id{"us", {1, 1}}) == "us@" + to_string(incarnation{1, 1}));
}

TEST_CASE("replica: the first heartbeat of a name brings it up") {
  machine m;
  CHECK_FALSE(m.status());
  m.hear_from(them);
  CHECK(m.happened(tracker_event_kind::replica_up));
  CHECK(m.status() == replica_status::up);
}

TEST_CASE("replica: another heartbeat keeps it up, or brings it up if it was down") {
  const auto down = tracker_options{}.effective_down_period();
  machine m;
  m.hear_from(them);
  m.run_until(down - 3s);
  m.events.clear();
  SECTION("up") {
    m.hear_from(them);
    CHECK(m.events.empty());
    m.run_until(down + 3s); // too long after the first heartbeat
    CHECK(m.status() == replica_status::up);
    m.run_until(2 * down);
    CHECK(m.status() == replica_status::down);
  }
  SECTION("down") {
    m.run_until(down + 3s);
    REQUIRE(m.status() == replica_status::down);
    m.events.clear();
    m.hear_from(them);
    CHECK(m.happened(tracker_event_kind::replica_up));
    CHECK(m.status() == replica_status::up);
  }
  CHECK(m.g.replicas().at(1).id == them); // the same life
}

TEST_CASE("replica: it is down after a silence of down_period") {
  machine m;
  m.hear_from(them);
  m.events.clear();
  m.run_until(m.options.effective_down_period() + 2 * m.options.broadcast_period);
  CHECK(m.happened(tracker_event_kind::replica_down));
  CHECK(m.status() == replica_status::down);
  CHECK(m.g.replicas().at(1).id == them);
}

TEST_CASE("replica: it is dropped after a silence of permdown_period") {
  machine m;
  m.hear_from(them);
  m.run_until(m.options.permdown_period - 3s);
  CHECK(m.status() == replica_status::down);
  m.events.clear();
  m.run_until(m.options.permdown_period + 3s);
  CHECK(m.happened(tracker_event_kind::replica_permdown));
  CHECK_FALSE(m.status());
  CHECK(m.g.replicas().size() == 1);
}

TEST_CASE("replica: it stays up without further events while heartbeats arrive") {
  machine m;
  m.hear_from(them);
  m.events.clear();
  for (int i = 0; i < 1000; ++i) {
    m.run_until(m.now + m.options.effective_down_period() / 2);
    m.hear_from(them);
  }
  CHECK(m.events.empty());
  CHECK(m.status() == replica_status::up);
}

// A node that starts during a drain gets the drained presences from its peers.
#include "sim/world.hpp"
#include "test/cluster/gossip/others.hpp"
#include "test/sim/scenarios/deploy_runs.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

namespace {

/// n0 has drained for five minutes with ada and two tabs of bob, and one of these has moved to n1.
struct drained_cluster {
  sim::world w{3, sim::settings::calm(3)};

  drained_cluster() {
    w.start_all();
    w.track(0, "t", "ada");
    w.track(0, "t", "bob", 1);
    w.track(0, "t", "bob", 2);
    w.track(2, "t", "ada"); // It is older than the drain, so it replaces nothing.
    w.run_until(100s);
    w.drain(0, 300s);
    w.run_until(101s);
    w.track(1, "t", "bob");
    w.run_until(102s);
  }
  void restart(int n, bool bye = true) {
    w.stop(n, bye);
    w.run_until(w.now() + 10ms);
    w.start(n);
  }
  bool is_ready_within(int n, instant time) {
    return w.run_until(w.now() + time, [&] { return w.is_ready(n) && w.has_drained(n); });
  }
};

/// A starting node, and a peer that invents drained presences.
struct lying_peer {
  static tracker_options few_replicas() {
    tracker_options result;
    result.limits.max_replicas = 4;
    return result;
  }
  lying_peer() { here.step(link_up{"liar"}, now); }

  /// Offers the slice, and responds to the request with a presence of `owner`, for a day.
  void invent(const replica_id& slice, const replica_id& owner) {
    auto lie = cluster::test::heartbeat(cluster::test::liar, 0);
    lie.clocks.emplace_back(here.self(), 0);
    lie.drained_offers = {{slice, 1}};
    for (const auto& sent : here.step(frame_in{encode(lie), "liar"}, now).frames) {
      const auto request = decode(*sent.bytes, {}).frame.drained_request;
      if (!request) continue;
      lie.drained_response = drained_response{request->number, 24h, 1};
      crdt::part piece{{lie.from, 1}, 0, 1, 0, {}, {}};
      piece.adds.emplace_back(1, "t", owner.name, 1, cluster::test::empty_meta);
      lie.deltas = {{owner, piece, 1}};
      here.step(frame_in{encode(lie), "liar"}, now);
    }
  }
  void invent(const replica_id& slice) { invent(slice, slice); }
  void pass(instant time) {
    for (const auto end = now + time; now < end; now += 1500ms) {
      here.step(frame_in{cluster::test::heartbeat_of(cluster::test::liar), "liar"}, now);
      for (bool more = here.step(tick{}, now).more; more;) more = here.step(proceed{}, now).more;
    }
  }
  std::size_t listed() const { return here.state().table().count("t"); }

  gossip here{{"a", {1, 1}}, few_replicas(), 0ms, 1500ms};
  instant now{0};
};

} // namespace

TEST_CASE_METHOD(drained_cluster, "drained presences move and expire on a node that starts") {
  restart(0, GENERATE(true, false));
  REQUIRE(is_ready_within(0, 20ms));
  CHECK(w.presences(0, "t").size() == 4);
  w.track(0, "t", "bob");
  CHECK(w.presences(0, "t").size() == 4);
  w.untrack(0, "t", "bob");
  w.run_until(399'900ms);
  CHECK(w.presences(0, "t").size() == 3);
  w.run_until(400'100ms);
  CHECK(w.presences(0, "t").size() == 2);
}

TEST_CASE_METHOD(drained_cluster, "a moved presence is not shown although its owner sends it") {
  restart(1);
  REQUIRE(is_ready_within(1, 20ms));
  CHECK(w.presences(1, "t").size() == 3);
  CHECK(w.seen_of(1, 0) == 2);
}

TEST_CASE_METHOD(drained_cluster,
                 "a draining node that links late keeps its moved presences hidden") {
  const sim::links partition{{0, 1}, {1, 0}};
  w.cut(partition);
  restart(1);
  w.run_until(104s);
  CHECK(w.seen_of(1, 0) == 2);
  w.heal(partition);
  w.untrack(0, "t", "ada");
  w.run_until(115s);
  CHECK(w.seen_of(1, 0) == 1);
}

TEST_CASE_METHOD(drained_cluster, "drained presences outlive all nodes that saw the drain") {
  for (const int n : {0, 1, 2}) {
    restart(n);
    REQUIRE(is_ready_within(n, 20ms));
  }
  CHECK(w.presences(2, "t").size() == 2);
}

TEST_CASE_METHOD(drained_cluster, "the transfer of drained presences survives lost frames") {
  w.weather.loss = 0.2;
  for (int i = 0; i < 8; ++i) {
    restart(0);
    REQUIRE(is_ready_within(0, 30s));
    CHECK(w.machine(0).state().count_leaving() == 3);
  }
}

TEST_CASE("a new node that has missed a drain gets its presences, except those that it saw leave") {
  const bool peer_has_gap = GENERATE(false, true);
  sim::world w{1, sim::settings::calm(3)};
  w.start(0);
  w.start(1);
  w.track(0, "t", "ada", 1);
  w.track(0, "t", "bob", 2);
  w.track(0, "t", "cat", 4);
  w.track(0, "t", "dan", 5);
  w.run_until(100s);
  w.start(2);
  w.run_until(104s);
  w.cut({{0, 1}, {1, 0}}); // n1 misses a logout, an update and a reconnect.
  w.untrack(0, "t", "ada", 1);
  w.update(0, "t", "cat", 4);
  w.untrack(0, "t", "dan", 5);
  w.track(0, "t", "dan", 6);
  w.run_until(106s);
  w.cut({{0, 2}}); // n2 misses the drain.
  w.heal({{0, 1}});
  if (peer_has_gap) w.track(0, "t", "eve", 3);
  w.drain(0, 300s);
  w.run_until(106'500ms);
  w.stop(0, false);
  w.run_until(106'600ms);
  w.heal_all();
  w.start(0);
  CHECK_FALSE(w.run_until(160s, [&] { return w.sees(2, "t", "ada"); }));
  CHECK(w.sees(1, "t", "ada"));
  for (const auto* key : {"bob", "cat", "dan"}) CHECK(w.sees(2, "t", key));
}

TEST_CASE("a new node that has missed a drain gets the keys that its incomplete copy lacked") {
  sim::world w{1, sim::settings::calm(3)};
  w.limit_bandwidth(2, 50'000);
  w.start(0);
  w.start(1);
  w.track(0, "t", "ada", 2);
  w.track_many(0, "t", 5000, 1);
  w.run_until(100s);
  w.cut({{0, 1}, {1, 0}}); // n1 misses an update, which is at the end of n2's snapshot.
  w.update(0, "t", "ada", 2);
  w.run_until(102s);
  w.start(2);
  REQUIRE(w.run_until(110s, [&] { return w.seen_of(2, 0) != 0; }));
  w.cut({{0, 2}}); // n2 misses the rest of the snapshot, and the drain.
  w.heal({{0, 1}});
  w.drain(0, 300s);
  w.run_until(w.now() + 500ms);
  w.stop(0, false);
  w.run_until(w.now() + 100ms);
  REQUIRE_FALSE(w.sees(2, "t", "ada"));
  w.heal_all();
  w.start(0);
  w.run_until(200s);
  CHECK(w.sees(2, "t", "m1"));
  CHECK(w.sees(2, "t", "ada"));
}

TEST_CASE("a new node that has missed the restart of a shard and its drain keeps its keys") {
  auto settings = sim::settings::calm(3);
  settings.options.limits.max_frame_presences = 4;
  if (GENERATE(false, true)) settings.options.link_grace.reset();
  sim::world w{1, settings};
  w.start_all();
  for (int i = 0; i < 12; ++i) w.track(0, "t", std::to_string(i));
  w.run_until(4s);
  w.cut({{0, 2}});
  w.crash_shard(0, 0);
  w.run_until(4050ms);
  w.drain(0, 300s);
  const auto is_wrong = [&] { return w.presences(2, "t").size() != 12; };
  w.run_until(4100ms);
  w.track(1, "other", "bob"); // With this change, n1 offers the drained presences.
  REQUIRE_FALSE(w.run_until(6s, is_wrong));
  if (GENERATE(true, false)) w.heal_all();
  CHECK_FALSE(w.run_until(200s, is_wrong));
}

TEST_CASE("a node that starts in a deploy lists what its peers list") {
  for (std::uint64_t seed = 100; seed < 100 + sample_of(300); ++seed)
    CHECK_NOTHROW(sim::run_deploy(seed));
}

TEST_CASE_METHOD(lying_peer, "invented drained presences are limited", "[hostile]") {
  const replica_id absent{"absent", {5, 5}};
  SECTION("they end after permdown_period") {
    invent(absent);
    REQUIRE(listed() == 1);
    pass(tracker_options{}.permdown_period + 3s);
  }
  SECTION("they end when their owner appears") {
    invent(absent);
    REQUIRE(listed() == 1);
    auto greeting = cluster::test::heartbeat(absent, 0);
    greeting.sum = 0;
    here.step(frame_in{encode(greeting)}, now);
  }
  SECTION("they count towards max_replicas") {
    for (int i = 0; i < 50; ++i) invent({"absent" + std::to_string(i), {5, 5}});
    REQUIRE(listed() == 4);
    pass(tracker_options{}.permdown_period + 3s);
  }
  SECTION("they cannot belong to this node, or to a peer that does not drain") {
    here.step(frame_in{cluster::test::heartbeat_of(cluster::test::b)}, now);
    invent(here.self());
    invent(cluster::test::b);
    invent(absent, cluster::test::b);
  }
  SECTION("only a starting node accepts them") {
    pass(10min);
    invent(absent);
  }
  CHECK(listed() == 0);
}

TEST_CASE_METHOD(lying_peer, "an adopted copy ends the earlier incarnations of its owner") {
  const bool is_credible = GENERATE(true, false);
  invent({"owner", {is_credible ? 5 : std::uint64_t{1} << 60U, 5}});
  REQUIRE(listed() == 1);
  const replica_id earlier{"owner", {4, 5}};
  here.step(frame_in{cluster::test::heartbeat_of(earlier)}, now);
  CHECK(here.state().holds(earlier) == !is_credible);
}

TEST_CASE("a join during the transfer replaces one tab, however the tabs are cut into pieces") {
  const auto& drained = cluster::test::b;
  const auto& no_meta = cluster::test::empty_meta;
  crdt::store here{{"a", {1, 1}}, {}};
  crdt::changes changes;
  std::vector<crdt::dot> moved;
  std::map<replica_id, crdt::clock_value> merged;
  const auto receive = [&](crdt::dot number, std::string_view key) {
    crdt::part piece{{cluster::test::c, 3}, number - 1, number, 0, {}, {}};
    piece.adds.emplace_back(number, "t", key, number, no_meta);
    const crdt::delta delta{drained, piece, 3};
    here.merge_hidden(delta, changes);
    here.copy_takeovers(delta, moved, merged, changes);
  };
  REQUIRE(here.open_lingering(drained));
  here.record_joins(true);
  receive(1, "ada");
  SECTION("it arrives between the tabs") {
    receive(2, "bob");
    REQUIRE(here.track("t", "bob", 9, no_meta, changes) == errc::none);
    receive(3, "bob");
  }
  SECTION("it reaches the peer after the first piece, and this node after the last") {
    moved = {2};
    merged[here.self()] = 1;
    receive(2, "bob");
    receive(3, "bob");
    REQUIRE(here.track("t", "bob", 9, no_meta, changes) == errc::none);
  }
  here.publish();
  CHECK(here.table().count("t") == 3);
}

TEST_CASE("drained presences arrive at the pace of the link, and before readiness") {
  struct drain {
    int nodes;
    int presences;
    std::size_t per_frame;
    int round_trips;
  };
  // The last transfer takes longer than readiness waits without progress.
  const auto given = GENERATE(drain{2, 25, 4096, 5}, drain{10, 1, 4096, 14}, drain{1, 600, 4096, 8},
                              drain{1, 150, 1, 155});
  CAPTURE(given.nodes, given.presences);
  const int starter = given.nodes + 1;
  auto cluster = sim::settings::calm(starter + 1);
  cluster.weather = {.delay = 100ms, .exact = true};
  cluster.options.limits.max_frame_presences = given.per_frame;
  sim::world w{1, cluster};
  for (int n = 0; n < starter; ++n) w.start(n);
  sim::random source{1};
  for (int i = 0; i < given.nodes * given.presences; ++i) {
    std::string text(1000, ' ');
    for (auto& letter : text) letter = static_cast<char>('a' + source.index(26));
    const meta data{{"text", text}};
    w.track(i % given.nodes, "t", std::to_string(i), 1, &data);
  }
  w.run_until(100s);
  for (int n = 0; n < given.nodes; ++n) w.drain(n, 300s);
  w.run_until(101s);
  for (int n = 0; n < given.nodes; ++n) w.stop(n, true);
  w.run_until(102s);
  w.start(starter);
  const auto missing = [&] {
    return given.nodes * given.presences - std::ssize(w.presences(starter, "t"));
  };
  w.run_until(102s + given.round_trips * 200ms,
              [&] { return missing() == 0 || w.is_ready(starter); });
  CHECK(missing() == 0);
}

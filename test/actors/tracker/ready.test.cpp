// When a node counts as ready.
#include "rollcall/ready.hpp"

#include "actors/messages/access.hpp"
#include "actors/messages/clock.hpp"
#include "cluster/caf/messages.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/cluster/gossip/others.hpp"

using namespace fixture;

namespace {

/// A node a with a tracker, and a linked node b without one: the test speaks for it.
struct linked_pair : virtual_nodes {
  rollcall::cluster_node a = node("a"), b = node("b");
  rollcall::tracker lobby;

  explicit linked_pair(const rollcall::handler_factory& handler = {})
      : lobby(started("a", {.name = "lobby", .pool_size = 2}, handler)) {}

  void b_sends(const rollcall::cluster::frame& x) const {
    rollcall::compat::anon_send(
        caf::actor_cast<caf::actor>(lobby.shard(0)),
        rollcall::cluster::frame_received{"b", rollcall::cluster::encode(x)});
  }

  /// What is missing once a has heard b: nothing, or something about a clock.
  std::string missing_at_last() {
    rollcall::ready_check check{lobby, a};
    std::string missing;
    REQUIRE(run_until([&] {
      missing = check.missing();
      return missing.empty() || missing.contains("clock");
    }));
    return missing;
  }
};

} // namespace

TEST_CASE("a node whose clock is so far behind that it refuses all others is not ready") {
  linked_pair x;
  const auto now = std::chrono::microseconds{rollcall::actors::wall_now_us()};
  const auto in_three_days = std::chrono::duration_cast<std::chrono::microseconds>(now + 72h);
  x.b_sends(rollcall::cluster::test::heartbeat(
      {"b", {static_cast<std::uint64_t>(in_three_days.count()), 1}}, 0));
  CHECK(x.missing_at_last().contains("this node refuses the other nodes"));
}

TEST_CASE("a node whose clock is so far ahead that all others refuse it is not ready") {
  linked_pair x;
  auto refusal = rollcall::cluster::test::heartbeat(rollcall::cluster::test::b, 0);
  x.b_sends(refusal); // as any node greets a new link
  refusal.clock_ahead = true;
  x.b_sends(refusal);
  CHECK(x.missing_at_last().contains("the other nodes refuse this node"));
}

TEST_CASE("a node becomes ready though a shard of its tracker takes no part") {
  linked_pair x{scripted_handler({.init = [](const rollcall::handler_context& c) {
    return c.shard == 1 ? rollcall::init_result::ignore() : rollcall::init_result::ok();
  }})};
  CHECK(rollcall::wait_until_ready(x.lobby, x.a, rollcall::millis{patience}));
}

TEST_CASE("a node that its only seed refuses is not ready, and says why") {
  test_system one, two;
  const auto start = [](test_system& x, const rollcall::cluster_options& options) {
    auto node = rollcall::start_cluster(x.get(), options);
    if (!node) FAIL(rollcall::render(node.error()));
    return rollcall::scoped_node{*node};
  };
  const auto a = start(one, {.node_name = "a"});
  const auto lobby = one.started({.name = "lobby", .pool_size = 2}, {}, *a);
  const auto b = start(two, {.node_name = "b", .seeds = {a->listen()}});
  const auto other = two.started({.name = "lobby", .pool_size = 3}, {}, *b);
  REQUIRE(eventually([&] {
    const auto peers = b->peers();
    return peers && !peers->empty() && peers->front().code == errc::pool_mismatch;
  }));
  // Without a time to wait for answers, only the refusal says that there is a seed.
  const auto missing = rollcall::ready_check{other, *b, 0ms}.missing();
  CHECK(missing.contains("refuses this node: tracker lobby"));
  const auto ready = rollcall::wait_until_ready(other, *b, 0ms);
  REQUIRE(code(ready) == errc::timed_out);
  CHECK(rollcall::render(ready.error()) == "timed_out: " + missing);
}

TEST_CASE("wait_until_ready returns the error of a node that has left its cluster") {
  test_system one, two;
  const rollcall::scoped_node a{*rollcall::start_cluster(one.get(), {.node_name = "a"})};
  rollcall::scoped_node b;
  rollcall::tracker lobby;
  REQUIRE(eventually([&] { // b may be refused before its tracker starts
    b = rollcall::scoped_node{
        *rollcall::start_cluster(two.get(), {.node_name = "a", .seeds = {a->listen()}})};
    const auto started = two.start({.name = "lobby"}, {}, *b);
    if (started) {
      lobby = *started;
      return true;
    }
    REQUIRE(code(started) == errc::name_in_use);
    REQUIRE(b->stop());
    return false;
  }));
  REQUIRE(eventually([&] { return !b->peers(); }));
  const auto ready = rollcall::wait_until_ready(lobby, *b, 0ms);
  CHECK(code(ready) == errc::name_in_use);
  CHECK(rollcall::render(ready.error())
        == "name_in_use: another living node has the name a: choose another");
}

TEST_CASE("a node that shares no tracker with its peers is not ready, and says why") {
  virtual_nodes net;
  const auto lobby = net.started("a", {.name = "lobby"});
  const auto b = net.node("b");
  const auto typo = net.started("b", {.name = "loby"});
  rollcall::ready_check check{typo, b, rollcall::millis{patience}};
  CHECK(net.run_until([&] { return check.missing().contains("it runs loby, and a runs lobby"); }));
}

TEST_CASE("a ready node has every presence that its peer had acknowledged") {
  virtual_nodes net;
  const auto b = net.node("b");
  // Changes after the first one wait for the flush, and each frame carries only a few presences.
  rollcall::tracker_options options{.name = "lobby", .flush_interval = 1min};
  options.limits.max_frame_presences = 8;
  const auto on_a = net.started("a", options);
  for (int i = 0; i < 500; ++i) REQUIRE(on_a.track_lease("room", std::to_string(i), {}, 1h));
  const auto on_b = net.started("b", options);
  REQUIRE(rollcall::wait_until_ready(on_b, b, rollcall::millis{patience}));
  CHECK(on_b.list("room").size() == 500);
}

TEST_CASE("a shard that gets no response to its pulls makes its node say that it is behind") {
  linked_pair x;
  x.b_sends(rollcall::cluster::test::heartbeat(rollcall::cluster::test::b, 5));
  CHECK(x.run_until([&] { return x.a.stats()->peers_behind == 1; }));
}

TEST_CASE("a shard learns that its link is receiving, and does not take that for a new link") {
  linked_pair x;
  x.b_sends(rollcall::cluster::test::heartbeat(rollcall::cluster::test::b, 0));
  CHECK(x.run_until([&] {
    rollcall::compat::anon_send(caf::actor_cast<caf::actor>(x.lobby.shard(0)),
                                rollcall::cluster::link_changed{"b", true, {}, true});
    return rollcall::actors::replicas_of(x.lobby, 0)->back().receiving;
  }));
}

TEST_CASE("ready_msg keeps the result of an earlier wait, and wait_until_ready looks again") {
  linked_pair x;
  REQUIRE(rollcall::wait_until_ready(x.lobby, x.a, rollcall::millis{patience}));
  x.b_sends(rollcall::cluster::test::heartbeat(rollcall::cluster::test::b, 5)); // never delivered
  CHECK(x.lobby.async(rollcall::ready_msg{0}).get());
  CHECK(x.run_until([&] { return !rollcall::wait_until_ready(x.lobby, x.a, 0ms); }));
  CHECK(x.lobby.async(rollcall::ready_msg{0}).get());
}

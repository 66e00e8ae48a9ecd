// Upstream's scenarios of pulls and restarts, on three simulated nodes.
// ../upstream_actors runs all scenarios of shard replication with real actors.
#include "crdt/store.hpp"
#include "test/support/catch.hpp"
#include "sim/world.hpp"

#include <algorithm>
#include <string>
#include <vector>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;
using sim::settings;
using sim::world;

namespace {

constexpr auto heartbeat = static_cast<std::size_t>(frame_kind::heartbeat);
constexpr auto pull = static_cast<std::size_t>(frame_kind::pull);
constexpr auto state = static_cast<std::size_t>(frame_kind::state);

using keys = std::vector<std::string>;

keys of(const presence_list& all) {
  keys result;
  for (auto x : all) result.emplace_back(x.key());
  return result;
}
const crdt::presence_table& table(const world& w, int n) {
  return *w.machine(n).state().shared_table();
}
keys list(const world& w, int n, const std::string& topic = "t") {
  return of(table(w, n).list(topic));
}
keys dirty_list(const world& w, int n, const std::string& topic = "t") {
  return of(table(w, n).dirty_list(topic));
}

/// Returns the state of node `of` as node n holds it, if it does.
std::optional<replica_info> held(const world& w, int n, int of) {
  for (auto& x : w.machine(n).replicas())
    if (x.id.name == world::name_of(of)) return x;
  return std::nullopt;
}
bool is(const world& w, int n, int of, replica_status status) {
  const auto x = held(w, n, of);
  return x && x->status == status;
}

/// Permdown after two minutes, not twenty.
settings three(int nodes = 3) {
  auto s = settings::calm(nodes);
  s.options.permdown_period = 120s;
  return s;
}

/// Starts all nodes, and waits until they see each other.
void begin(world& w) {
  w.start_all();
  w.run_until(20s);
  for (int a = 0; a < w.size(); ++a)
    for (int b = 0; b < w.size(); ++b) REQUIRE((a == b || is(w, a, b, replica_status::up)));
}

sim::links from(int n, int to) { return {{n, to}}; }

constexpr auto down_period = 31s; // with some reserve
constexpr auto permdown = 125s;

} // namespace

TEST_CASE("replication, simulated: a frame of an unknown node brings it up, and leads to a pull") {
  world w{1, three(2)};
  w.start(0);
  w.run_until(20s);
  CHECK(list(w, 0).empty());
  w.cut(from(1, 0));
  w.start(1);
  w.track(1, "t", "node1");
  w.run_until(30s);
  CHECK_FALSE(held(w, 0, 1));
  CHECK(list(w, 0).empty());
  const auto greeted = w.machine(1).stats().frames_in[heartbeat];
  w.heal(from(1, 0));
  CHECK(w.run_until(41s, [&] { return held(w, 0, 1).has_value(); }));
  w.run_until(w.now() + 100ms);
  CHECK(w.machine(0).stats().pulls == 1);
  CHECK(w.machine(1).stats().frames_in[pull] == 1);
  CHECK(w.machine(1).stats().frames_out[state] == 1);
  CHECK(w.machine(1).stats().frames_in[heartbeat] > greeted);
  CHECK(list(w, 0) == keys{"node1"});
}

TEST_CASE("replication, simulated: each peer is pulled from once at most") {
  world w{1, three()};
  begin(w);
  w.cut({{1, 0}, {2, 0}});
  w.track(1, "t", "node1");
  w.track(1, "t", "node1.2");
  w.track(2, "t", "node2");
  w.run_until(30s); // n1 and n2 have all presences
  CHECK(list(w, 1) == keys{"node1", "node1.2", "node2"});
  CHECK(list(w, 2) == list(w, 1));
  CHECK(list(w, 0).empty());
  const auto asked = [&](int n) { return w.machine(n).stats().frames_in[pull]; };
  const auto pulls = w.machine(0).stats().pulls, before = asked(1) + asked(2);
  w.heal({{1, 0}, {2, 0}});
  CHECK(w.run_until(45s, [&] { return list(w, 0).size() == 3; }));
  w.run_until(70s);
  // Unlike upstream, each owner is asked for its own slice.
  CHECK(w.machine(0).stats().pulls <= pulls + 2);
  CHECK(asked(1) + asked(2) <= before + 2);
}

TEST_CASE("replication, simulated: old presences are gone when their node comes back") {
  world w{1, three()};
  begin(w);
  for (int n = 0; n < 3; ++n) w.track(n, "t", "old" + std::to_string(n));
  w.run_until(25s);
  const auto life = held(w, 0, 1)->id;
  w.stop(1, false);
  SECTION("before it is down") { w.run_until(27s); }
  SECTION("while it is down") {
    w.run_until(25s + down_period);
    CHECK(is(w, 0, 1, replica_status::down));
  }
  SECTION("after permdown") {
    w.run_until(25s + permdown);
    CHECK_FALSE(held(w, 0, 1));
  }
  w.start(1);
  w.track(1, "t", "new1");
  // Each node may show the old presence until it hears of the new life, and never again.
  std::vector<bool> gone(3), back(3);
  w.run_until(w.now() + 20s, [&] {
    for (std::size_t n = 0; n < 3; ++n) {
      const bool old = w.sees(static_cast<int>(n), "t", "old1");
      gone[n] = gone[n] || !old;
      back[n] = back[n] || (gone[n] && old);
    }
    return false;
  });
  CHECK(gone == std::vector<bool>(3, true));
  CHECK(back == std::vector<bool>(3, false));
  for (int n = 0; n < 3; ++n) {
    CHECK(list(w, n) == keys{"new1", "old0", "old2"});
    CHECK(dirty_list(w, n) == list(w, n));
    CHECK(held(w, n, 1)->id.inc > life.inc);
  }
}

TEST_CASE("replication, simulated: a graceful permdown removes a node at once") {
  world w{1, three()};
  begin(w);
  w.track(1, "t", "node1");
  w.run_until(25s);
  CHECK(list(w, 0) == keys{"node1"});
  w.stop(1, true);
  w.run_until(25s + 10ms);
  for (int n : {0, 2}) {
    CHECK(list(w, n).empty());
    CHECK(dirty_list(w, n).empty());
    CHECK_FALSE(held(w, n, 1));
  }
}

TEST_CASE("replication, simulated: in a rolling update a new node does not pull again and again") {
  world w{1, three()};
  w.start(0);
  w.start(1);
  w.run_until(20s);
  w.track(0, "t", "primary");
  w.track(1, "t", "replaced");
  w.run_until(25s);
  w.stop(1, false);
  w.run_until(25s + down_period + 10s);
  REQUIRE(is(w, 0, 1, replica_status::down));
  w.start(2); // it does not know n1
  const auto started = w.now();
  CHECK(w.run_until(started + 3s, [&] { return list(w, 2) == keys{"primary"}; }));
  w.run_until(started + 3s);
  CHECK(w.machine(2).stats().pulls == 1);
  CHECK(w.machine(0).stats().frames_in[pull] >= 1);
  const auto before = w.count().frames[pull];
  CHECK(w.run_until(25s + permdown, [&] { return !held(w, 0, 1); }));
  w.run_until(w.now() + 60s);
  CHECK(w.count().frames[pull] == before);
  CHECK(list(w, 2) == keys{"primary"});
}

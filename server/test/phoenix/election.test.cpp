#include "phoenix/election.hpp"

#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <random>

using namespace rollcall::phoenix;

namespace {

constexpr instant election_tick{100};
constexpr timeouts election_times{std::chrono::seconds{30}};

/// Bridges that see each other's entries after a random delay, and one Erlang node.
class simulated_bridges {
public:
  struct process {
    explicit process(std::int64_t start)
        : machine(start, "bridge" + std::to_string(start), election_times) {}

    election machine;
    bridge_status status{};
    bridge_entry published = machine.own_entry();
    bool active = false, paused = false, isolated = false;
    bool cut_off = false; ///< Only its path to Erlang has failed.
    bool offline = false; ///< It reaches only the rollcall nodes on its host.
    std::int64_t host = 0;
    int takeovers = 0;
    std::int64_t steps_to_sync = 0;

    bool reachable() const { return !paused && !isolated && !offline; }
    bool healthy() const { return reachable() && !cut_off; }
    bool serves() const { return healthy() && status.in_sync; }
  };

  explicit simulated_bridges(std::uint64_t seed) : random(seed) {}

  void start() {
    auto& p = all.emplace_back(++started_);
    p.host = started_;
  }

  /// Runs until nothing changes. Returns the number of ticks in which no bridge was in sync.
  int settle(int ticks = 450) {
    int gaps = 0;
    for (int i = 0; i < ticks; ++i) {
      now_ += election_tick;
      for (auto& p : all)
        if (!p.paused && (i % 4 == 0 || random() % 2 == 0)) step(p);
      std::erase_if(all, [](const process& p) { return p.status.stopping && !p.active; });
      if (serving() == 0) ++gaps;
    }
    return gaps;
  }

  std::ptrdiff_t serving() const {
    return std::count_if(all.begin(), all.end(), [&](const process& p) {
      return p.serves() && p.status.linked_nodes.contains(erlang_node);
    });
  }

  /// Only the bridges that are linked and running learn the new name.
  void deploy() {
    erlang_node += "'";
    for (auto& p : all)
      if (!p.paused && !p.status.linked_nodes.empty()) p.status.linked_nodes = {erlang_node};
  }

  std::mt19937_64 random;
  std::deque<process> all;
  std::string erlang_node = "seed";

private:
  void step(process& p) {
    std::vector<bridge_entry> visible;
    for (const auto& other : all)
      if (other.host == p.host || (p.status.caught_up && p.reachable() && other.reachable()))
        visible.push_back(other.published);
    p.published = p.machine.own_entry();
    p.status.isolated = p.isolated;
    const bool was_active = std::exchange(p.active, p.machine.step(visible, p.status, now_));
    if (p.active && !was_active) {
      p.status.vsn = ++p.takeovers;
      p.steps_to_sync = 1 + static_cast<std::int64_t>(random() % 80);
    }
    p.status.caught_up = true;
    const auto known = p.machine.erlang_nodes();
    const bool was_linked = p.status.linked_nodes.contains(erlang_node);
    const bool reaches = was_linked || erlang_node == "seed"
                         || std::find(known.begin(), known.end(), erlang_node) != known.end();
    p.status.linked_nodes.clear();
    if (reaches && !p.cut_off) p.status.linked_nodes.insert(erlang_node);
    p.status.reached = std::ssize(p.status.linked_nodes);
    p.status.progress = p.active && p.status.reached != 0 ? p.status.progress + 1 : 0;
    p.status.in_sync = p.status.progress > p.steps_to_sync;
  }

  instant now_{0};
  std::int64_t started_ = 0;
};

/// One or two standbys share a host with another rollcall node, and that host loses its network.
void fail_host_of_standbys(simulated_bridges& world) {
  using process = simulated_bridges::process;
  std::vector<process*> standbys;
  const auto count = 1 + world.random() % 2;
  for (auto& p : world.all)
    if (p.healthy() && !p.active && standbys.size() < count) standbys.push_back(&p);
  for (auto* p : standbys) p->host = 0;
  for (const bool is_down : {true, false}) {
    std::array paths{&process::offline, &process::cut_off};
    if (world.random() % 2 == 0) std::swap(paths[0], paths[1]);
    for (auto* p : standbys) p->*paths[0] = is_down;
    // A bridge may not have noticed yet that Erlang is gone, but it copies nothing.
    for (auto ticks = world.random() % (is_down ? 20 : 150); ticks > 0; --ticks) {
      if (is_down)
        for (auto* p : standbys) p->status.progress = 0;
      REQUIRE(world.settle(1) == 0);
    }
    for (auto* p : standbys) p->*paths[1] = is_down;
    REQUIRE(world.settle() == 0);
  }
  for (auto* p : standbys) {
    REQUIRE_FALSE(p->active);
    p->host = p->published.id;
  }
}

void apply_random_event(simulated_bridges& world) {
  const auto p = world.all.begin() + static_cast<std::ptrdiff_t>(world.random() % world.all.size());
  const bool has_spare = std::any_of(world.all.begin(), world.all.end(),
                                     [&](const auto& x) { return &x != &*p && x.healthy(); });
  const auto event = world.random() % 8;
  if (event == 0) {
    world.deploy();
  } else if (event == 7) {
    fail_host_of_standbys(world);
  } else if (!p->healthy()) {
    // The path to Erlang may return later than the one to the rollcall cluster.
    p->cut_off = !p->reachable() && world.random() % 2 == 0;
    p->paused = p->isolated = false;
    REQUIRE(world.settle() == 0);
    REQUIRE_FALSE(p->active);
  } else if (!has_spare || event == 1) {
    world.start();
    REQUIRE(world.settle() == 0);
    REQUIRE(world.all.back().takeovers == 0);
  } else if (event == 2) {
    p->status.stopping = true;
    REQUIRE(world.settle() == 0);
  } else if (event == 3) {
    world.all.erase(p);
  } else {
    (event == 4 ? p->paused : event == 5 ? p->isolated : p->cut_off) = true;
  }
}

bridge_status working(std::int64_t reached = 1) {
  return {.caught_up = true, .in_sync = true, .reached = reached, .linked_nodes = {"app"}};
}

bridge_entry second_bridge(bridge_phase phase, std::int64_t number, std::int64_t reached) {
  return {2, {"second@h", 0}, phase, {"app"}, number, reached};
}

} // namespace

TEST_CASE("exactly one bridge serves after each fault, and a start, stop or return leaves no gap",
          "[phoenix]") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(100); ++seed) {
    INFO("seed " << seed);
    simulated_bridges world(seed);
    world.start();
    for (int i = 0; i < 30; ++i) {
      world.settle();
      REQUIRE(world.serving() == 1);
      apply_random_event(world);
    }
  }
}

TEST_CASE("a stopping bridge waits for as long as its successor makes progress", "[phoenix]") {
  const auto wait_for = [](bridge_entry next, instant progress_until = {}) {
    election first(1, "first@h", election_times);
    auto status = working();
    instant now{0};
    REQUIRE(first.step({first.own_entry()}, status, now));
    status.stopping = true;
    for (; first.step({first.own_entry(), next}, status, now); now += election_tick)
      if (now < progress_until) ++next.progress;
    return now;
  };
  auto next = second_bridge(bridge_phase::waiting, 9, 1);
  CHECK(wait_for(next) == election_times.progress);
  CHECK(wait_for(next, instant{90'000}) == instant{90'000} + election_times.progress);
  auto unfit = second_bridge(bridge_phase::waiting, 9, 0);
  unfit.failing = true;
  CHECK(wait_for(unfit) == instant{0});
  for (const auto phase : {bridge_phase::in_sync, bridge_phase::leaving})
    CHECK(wait_for(second_bridge(phase, 9, 1)) == instant{0});
  next.in_phoenix.name = "first@h";
  CHECK(wait_for(next) == instant{0});
}

TEST_CASE("a stopping bridge waits only briefly if no bridge reaches the tracker", "[phoenix]") {
  election first(1, "first@h", election_times);
  auto status = working(0);
  REQUIRE(first.step({first.own_entry()}, status, instant{0}));
  status.stopping = true;
  const auto next = second_bridge(bridge_phase::waiting, 9, 0);
  CHECK(first.step({first.own_entry(), next}, status, instant{0}));
  CHECK_FALSE(first.step({first.own_entry(), next}, status, election_times.detection));
}

TEST_CASE("a stopping bridge waits for no standby that would not replace its successor",
          "[phoenix]") {
  election first(1, "first@h", election_times);
  auto status = working(3);
  REQUIRE(first.step({first.own_entry()}, status, instant{0}));
  status.stopping = true;
  auto next = second_bridge(bridge_phase::in_sync, 9, 1);
  bridge_entry standby{3, {"third@h", 0}, bridge_phase::waiting, {"app"}, 0, GENERATE(1, 2)};
  next.failing = standby.failing = true;
  CHECK(first.step({first.own_entry(), next, standby}, status, election_tick)
        == (standby.reached > next.reached));
}

TEST_CASE("a bridge that took over while Erlang was down keeps its role once it has served",
          "[phoenix]") {
  election standby(1, "first@h", election_times);
  auto paused = second_bridge(bridge_phase::in_sync, 2, 1);
  paused.in_phoenix.vsn = 7;
  instant now{0};
  REQUIRE_FALSE(standby.step({paused, standby.own_entry()}, working(0), now));
  REQUIRE(standby.step({standby.own_entry()}, working(0), now));
  for (; now < 2 * election_times.progress; now += election_tick)
    standby.step({standby.own_entry()}, working(), now);
  standby.step({standby.own_entry()}, working(0), now);
  CHECK(standby.own_entry().term > paused.term);
}

TEST_CASE("a bridge does not take its successor for a predecessor", "[phoenix]") {
  election first(1, "first@h", election_times);
  auto status = working();
  REQUIRE(first.step({first.own_entry()}, status, instant{0}));
  status.stopping = GENERATE(false, true);
  auto next = second_bridge(bridge_phase::waiting, 9, 1);
  next.in_phoenix.vsn = 7;
  REQUIRE(first.step({first.own_entry(), next}, status, election_tick));
  CHECK(first.predecessors().empty());
  first.step({first.own_entry()}, status, 2 * election_tick); // The successor has crashed.
  CHECK(first.predecessors() == std::vector<std::string>{"second@h"});
}

TEST_CASE("a standby takes over only from a bridge that keeps reaching fewer nodes", "[phoenix]") {
  election standby(1, "first@h", election_times);
  auto leader = second_bridge(bridge_phase::in_sync, 2, 1);
  const auto takes_over = [&](instant now) {
    return standby.step({leader, standby.own_entry()}, working(2), now);
  };
  CHECK_FALSE(takes_over(instant{0}));
  CHECK_FALSE(takes_over(election_times.progress));
  leader.failing = true;
  bool expected = false;
  SECTION("it stays behind") { expected = true; }
  SECTION("it recovers") { leader.reached = 2; }
  SECTION("it serves another Erlang cluster") { leader.erlang_nodes = {"other"}; }
  CHECK(takes_over(election_times.progress + election_tick) == expected);
}

TEST_CASE("a bridge does not count as failing for the time in which it was busy", "[phoenix]") {
  const auto fails_with_steps_of = [](instant step) {
    election first(1, "first@h", election_times);
    for (instant now{0}; now <= election_times.detection; now += step)
      first.step({first.own_entry(), second_bridge(bridge_phase::waiting, 0, 2)}, working(), now);
    return first.own_entry().failing;
  };
  CHECK(fails_with_steps_of(election_tick));
  CHECK_FALSE(fails_with_steps_of(election_times.detection));
}

TEST_CASE("a working bridge takes its role back from a successor that is stuck", "[phoenix]") {
  election first(1, "first@h", election_times);
  REQUIRE(first.step({first.own_entry()}, working(), instant{0}));
  const auto stuck = second_bridge(bridge_phase::waiting, 9, 1);
  for (instant now{0}; now <= election_times.progress; now += election_tick)
    REQUIRE(first.step({first.own_entry(), stuck}, working(), now));
  CHECK(first.own_entry().term > stuck.term);
}

TEST_CASE("a standby remembers the latest bridges and Erlang nodes", "[phoenix]") {
  election standby(0, "standby@h", election_times);
  for (std::int64_t i = 1; i <= 100; ++i) {
    const auto name = std::to_string(i);
    standby.step({{i, {name, i}, bridge_phase::in_sync, {name}, i}}, {},
                 std::chrono::seconds{i == 100 ? 200 : i});
  }
  const auto all = standby.predecessors();
  standby.step({}, {}, std::chrono::hours{200});
  CHECK(standby.erlang_nodes() == std::vector<std::string>{"100"});
  CHECK(standby.predecessors().empty());
  CHECK(all.size() == 64);
  CHECK(std::count(all.begin(), all.end(), "100") == 1);
}

TEST_CASE("a bridge withdraws the name of an Erlang node only while it reaches others",
          "[phoenix]") {
  election first(1, "first@h", election_times);
  const auto published = [&](int second, std::set<std::string> linked) {
    first.step({first.own_entry()}, {.caught_up = true, .linked_nodes = std::move(linked)},
               std::chrono::seconds{second});
    return first.own_entry().erlang_nodes.size();
  };
  CHECK(published(100, {"a", "b"}) == 2);
  CHECK(published(101, {"a"}) == 2);
  CHECK(published(1000, {}) == 2);
  CHECK(published(1001, {"a"}) == 1);
}

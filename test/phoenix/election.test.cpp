#include "phoenix/election.hpp"

#include "test/catch.hpp"
#include "test/sample.hpp"

#include <algorithm>
#include <deque>
#include <random>

using namespace rollcall::phoenix;

namespace {

constexpr instant election_tick{100};

/// Bridges that see each other's entries after a random delay, and one Erlang node.
class simulated_bridges {
public:
  struct process {
    explicit process(std::int64_t start) : machine(start, "bridge" + std::to_string(start)) {}

    election machine;
    bridge_status status{};
    bridge_entry published = machine.own_entry();
    bool active = false, paused = false, isolated = false;
    int takeovers = 0;

    bool reachable() const { return !paused && !isolated; }
  };

  explicit simulated_bridges(std::uint64_t seed) : random(seed) {}

  void start() { all.emplace_back(++started_); }

  /// Runs until nothing changes. Returns the number of ticks in which no bridge was in sync.
  int settle() {
    int gaps = 0;
    for (int i = 0; i < 40; ++i) {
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
      return p.reachable() && p.status.in_sync && p.status.linked_nodes.contains(erlang_node);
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
      if (&other == &p || (p.status.caught_up && p.reachable() && other.reachable()))
        visible.push_back(other.published);
    p.published = p.machine.own_entry();
    const bool was_active = std::exchange(p.active, p.machine.step(visible, p.status, now_));
    if (p.active && !was_active) ++p.takeovers;
    p.status.caught_up = true;
    const auto known = p.machine.erlang_nodes();
    const bool was_linked = p.status.linked_nodes.contains(erlang_node);
    const bool reaches = was_linked || erlang_node == "seed"
                         || std::find(known.begin(), known.end(), erlang_node) != known.end();
    p.status.in_sync = p.active && was_linked;
    p.status.linked_nodes.clear();
    if (p.active && reaches) p.status.linked_nodes.insert(erlang_node);
  }

  instant now_{0};
  std::int64_t started_ = 0;
};

void apply_random_event(simulated_bridges& world) {
  const auto p = world.all.begin() + static_cast<std::ptrdiff_t>(world.random() % world.all.size());
  const bool has_spare = std::any_of(world.all.begin(), world.all.end(),
                                     [&](const auto& x) { return &x != &*p && x.reachable(); });
  const auto event = world.random() % 6;
  if (event == 0) {
    world.deploy();
  } else if (!p->reachable()) {
    p->paused = p->isolated = false;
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
    (event == 4 ? p->paused : p->isolated) = true;
  }
}

} // namespace

TEST_CASE("exactly one bridge serves after each fault, and a start or stop leaves no gap",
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

TEST_CASE("a stopping bridge waits only for a standby that can report its progress", "[phoenix]") {
  const auto wait_for = [](const bridge_entry& standby) {
    election first(1, "first@h");
    const std::vector bridges{first.own_entry(), standby};
    instant now{0};
    REQUIRE(first.step(bridges, {.caught_up = true}, now));
    while (first.step(bridges, {.caught_up = true, .stopping = true}, now)) now += election_tick;
    return now;
  };
  CHECK(wait_for({2, {"second@h", 0}, bridge_phase::waiting}) == election::handover_timeout);
  CHECK(wait_for({2, {"second@h", 0}, bridge_phase::unknown}) == instant{0});
  CHECK(wait_for({2, {"second@h", 0}, bridge_phase::leaving}) == instant{0});
  CHECK(wait_for({2, {"first@h", 0}, bridge_phase::waiting}) == instant{0});
}

TEST_CASE("a standby remembers the latest bridges and Erlang nodes", "[phoenix]") {
  election standby(0, "standby@h");
  for (std::int64_t i = 1; i <= 100; ++i) {
    const auto name = std::to_string(i);
    standby.step({{i, {name, i}, bridge_phase::in_sync, {name}}}, {}, std::chrono::hours{i});
  }
  standby.step({}, {}, std::chrono::hours{200});
  CHECK(standby.erlang_nodes() == std::vector<std::string>{"100"});
  const auto all = standby.predecessors();
  CHECK(all.size() == 64);
  CHECK(std::count(all.begin(), all.end(), replica{"100", 100}) == 1);
}

TEST_CASE("a bridge withdraws the name of an Erlang node only while it reaches others",
          "[phoenix]") {
  election first(1, "first@h");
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

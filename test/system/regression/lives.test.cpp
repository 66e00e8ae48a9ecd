// Regression tests of known bugs that occurred when a replica ended or began a new life.
#include "test/system/regression/pair.hpp"
#include "sim/world.hpp"

#include <algorithm>
#include <ctime>

using namespace regression;
using sim::settings;
using sim::world;

namespace {

constexpr auto pull = static_cast<std::size_t>(frame_kind::pull);
constexpr auto state = static_cast<std::size_t>(frame_kind::state);

settings with_permdown(int nodes, millis permdown) {
  auto s = settings::calm(nodes);
  s.options.permdown_period = permdown;
  return s;
}

bool holds(const world& w, int n, int of) {
  for (auto& x : w.machine(n).replicas())
    if (x.id.name == world::name_of(of)) return true;
  return false;
}

} // namespace

TEST_CASE("divergence when both sides hold much before first contact") {
  auto s = settings::calm(4);
  s.options.limits.max_frame_presences = 7;
  s.options.limits.max_removal_log = 5;
  world w{3, s};
  const sim::links apart{{0, 2}, {0, 3}, {1, 2}, {1, 3}, {2, 0}, {3, 0}, {2, 1}, {3, 1}};
  w.cut(apart);
  w.start_all();
  w.run_until(10s);
  // Four slices with hundreds of presences. Of every third one only the clocks are left.
  for (int i = 0; i < 300; ++i)
    for (int n = 0; n < 4; ++n) {
      w.track(n, "t", "k" + std::to_string(i));
      if (i % 3 == 0) w.untrack(n, "t", "k" + std::to_string(i));
      if (i % 50 == 0) w.run_until(w.now() + 100ms);
    }
  w.run_until(30s);
  REQUIRE(w.seen_of(0, 2) == 0);
  w.heal(apart);
  const auto healed = w.now();
  // Nodes track more presences while the two sides exchange what they have.
  for (int i = 300; i < 320; ++i) {
    for (int n = 0; n < 4; ++n) w.track(n, "t", "k" + std::to_string(i));
    w.run_until(w.now() + 50ms);
  }
  CHECK(w.run_until(healed + 9s + 2 * s.options.broadcast_period, [&] { return w.agreed(); }));
  CHECK(w.seen_of(0, 2) == 220);
  w.check_all();
  // After the nodes agree, they must also stop pulling.
  w.run_until(w.now() + 10s);
  const auto pulls = w.count().frames[pull];
  w.run_until(w.now() + 60s);
  CHECK(w.count().frames[pull] == pulls);
}

TEST_CASE("endless transfers after a node is replaced") {
  // n1 crashes, and n4 starts in its place. The other nodes hold the slice of n1 for ten more
  // minutes; n2 holds it as up for longer, since it heard n1 last. n4 knows nothing of n1, and no
  // node may pull again.
  const auto s = with_permdown(5, 600s);
  world w{1, s};
  for (int n = 0; n < 4; ++n) w.start(n);
  w.run_until(20s);
  for (int n = 0; n < 4; ++n) w.track(n, "t", "k" + std::to_string(n));
  w.run_until(25s);
  w.cut({{1, 0}, {1, 3}});
  w.run_until(40s);
  w.stop(1, false);
  w.run_until(50s);
  w.start(4);
  w.run_until(60s);
  CHECK(w.machine(4).stats().pulls <= 6); // a few when it joined
  for (int n : {0, 2, 3}) CHECK(w.seen_of(4, n) == 1);
  // Before n2 calls n1 down, it asks n1 for a sign of life in the last quarter of down_period (rule
  // "probe"). These are the only pulls.
  const auto joined = w.count();
  const auto probes = static_cast<std::uint64_t>(s.options.effective_down_period() / 4
                                                 / s.options.broadcast_period);
  CHECK(w.run_until(100s, [&] { return w.presences(2, "t").size() == 3; }));
  const auto pulls = w.count().frames[pull];
  CHECK(pulls <= joined.frames[pull] + probes);
  CHECK(w.run_until(700s, [&] { return !holds(w, 0, 1) && !holds(w, 2, 1) && !holds(w, 3, 1); }));
  w.run_until(800s);
  CHECK(w.count().frames[pull] == pulls);
  CHECK(w.count().frames[state] == joined.frames[state]);
}

TEST_CASE("ghosts after a permdown race") {
  // Frames of a life, or about it, arrive after the life has ended.
  tracker_options o;
  o.link_grace.reset(); // else a superseded life is shown for as long
  net n{o};
  n.start("a", {1, 1});
  n.start("b", {1, 2});
  n.start("c", {1, 3});
  n.link();
  n.deliver();
  n.track("a", "ghost");
  SECTION("a delta that its bye overtook") {
    n.flush("a");
    const auto late = n.take(frame_kind::heartbeat, "b");
    n.deliver();
    n.give("a", say_bye{});
    n.pass(n.take(frame_kind::bye, "b"));
    n.pass(late);
    n.stop("a");
    CHECK(n.held("b").empty());
    n.under_way.clear(); // c never hears the bye
    CHECK(n.list("c") == names{"ghost"});
  }
  SECTION("an answer that its bye overtook") {
    n.flush("a");
    (void)n.take(frame_kind::heartbeat, "b"); // lost, so b lacks the presence
    n.deliver();
    n.now += 1500ms;
    n.give("a", tick{});
    n.pass(n.take(frame_kind::heartbeat, "b"));
    REQUIRE(n.count(frame_kind::pull) == 1);
    n.pass(n.take(frame_kind::pull, "a"));
    const auto late = n.take(frame_kind::state, "b");
    n.give("a", say_bye{});
    n.pass(n.take(frame_kind::bye, "b"));
    n.under_way.clear();
    n.stop("a");
    n.pass(late);
    CHECK(n.held("b").empty());
  }
  SECTION("a delta that arrives again after a new life began") {
    n.flush("a");
    const auto late = n.take(frame_kind::heartbeat, "b");
    n.pass(late);
    n.deliver();
    REQUIRE(n.list("b") == names{"ghost"});
    n.start("a", {9, 1});
    n.link();
    n.deliver();
    CHECK(n.held("b").empty());
    n.pass(late);
    CHECK(n.held("b").empty());
    CHECK(n.at("b").replicas().size() == 3);
  }
  // No node brings it back later, not even c, which holds it until a is permdown.
  for (int i = 0; i < 42; ++i) {
    n.run_for(30s);
    CHECK(n.held("b").empty());
  }
  CHECK(n.held("c").empty());
}

TEST_CASE("zombies after restart") {
  // n2 is cut off while n1 crashes and restarts. So n2 still holds the former life of n1, and
  // announces it to all nodes. The clock of n1's host may have gone back, too.
  const bool clock_went_back = GENERATE(false, true);
  world w{2, with_permdown(3, 300s)};
  w.start_all();
  w.run_until(20s);
  for (int i = 0; i < 10; ++i) w.track(1, "t", "old" + std::to_string(i));
  w.run_until(22s);
  REQUIRE(w.seen_of(2, 1) == 10);
  const sim::links away{{0, 2}, {1, 2}, {2, 0}, {2, 1}};
  w.cut(away);
  w.stop(1, false);
  if (clock_went_back) w.step_wall_clock(1, -3'600'000'000);
  w.start(1);
  w.track(1, "t", "new");
  w.run_until(28s); // n2 has not called any node down yet
  CHECK(w.sees(0, "t", "new"));
  CHECK_FALSE(w.sees(0, "t", "old0"));
  CHECK(w.sees(2, "t", "old0"));
  w.heal(away);
  bool risen = false;
  w.run_until(48s, [&] {
    for (int n : {0, 1})
      for (int i = 0; i < 10; ++i) risen = risen || w.sees(n, "t", "old" + std::to_string(i));
    return false;
  });
  CHECK_FALSE(risen);
  CHECK(w.agreed());
  CHECK(w.clean());
  for (int n = 0; n < 3; ++n) CHECK(w.machine(n).state().table().dirty_list("t").size() == 1);
}

TEST_CASE("late joiner never synced") {
  // n2 joins an idle cluster. Its first frames are lost, or those of the others, or both, or none.
  const auto lost =
      GENERATE(as<sim::links>{}, sim::links{{2, 0}, {2, 1}}, sim::links{{0, 2}, {1, 2}},
               sim::links{{0, 2}, {1, 2}, {2, 0}, {2, 1}});
  world w{5, settings::calm(3)};
  w.start(0);
  w.start(1);
  w.run_until(20s);
  for (int i = 0; i < 50; ++i)
    for (int n : {0, 1}) w.track(n, "t", "k" + std::to_string(i));
  w.run_until(120s);
  w.cut(lost);
  w.start(2);
  w.track(2, "t", "late");
  w.run_until(127s);
  w.heal(lost);
  const auto healed = w.now();
  const auto beat = 9s;
  CHECK(w.run_until(healed + beat + 2 * w.options().broadcast_period, [&] { return w.agreed(); }));
  CHECK(w.seen_of(2, 0) == 50);
  CHECK(w.seen_of(2, 1) == 50);
  CHECK(w.sees(0, "t", "late"));
}

namespace {

/// Returns the least CPU time that this thread needs to read a list of the topic. Other work on the
/// machine can add to single runs, but not to the least of many.
std::int64_t least_cpu_ns(const crdt::presence_table& table) {
  std::int64_t least = INT64_MAX;
  for (int i = 0; i < 50; ++i) {
    timespec a{}, b{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &a);
    std::size_t bytes = 0;
    for (auto x : table.list("t")) bytes += x.key().size();
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &b);
    CHECK(bytes > 0);
    least = std::min<std::int64_t>(least,
                                   (b.tv_sec - a.tv_sec) * 1'000'000'000 + b.tv_nsec - a.tv_nsec);
  }
  return least;
}

std::string heartbeat(const replica_id& id, std::vector<crdt::birth> adds) {
  frame f;
  f.from = id;
  const auto n = adds.size();
  f.clocks = {{id, n}};
  f.deltas.push_back({id, crdt::range{0, n, std::move(adds), {}}});
  return encode(f);
}

} // namespace

TEST_CASE("a list that slows with every dead life") {
  // The list of Phoenix skips the presences of all down replicas one by one, and remembers every
  // replica that ever existed.
  tracker_options o;
  o.permdown_period = 400s;
  o.link_grace.reset(); // else a superseded life is shown for as long
  gossip g{{"here", {1, 1}}, o, 0ms, 0ms};
  const auto bytes = std::string{rollcall::meta{}.bytes()};
  std::vector<std::string> names;
  std::vector<crdt::birth> hundred;
  for (int i = 0; i < 100; ++i) names.push_back("k" + std::to_string(i));
  for (std::uint64_t i = 0; i < 100; ++i)
    hundred.push_back({i + 1, "t", names[i], i, bytes, std::nullopt, std::nullopt});
  for (auto& k : names) g.step(op_track{"t", k, 1, bytes}, 0ms);
  instant now{0};
  auto settle = [&] {
    for (int i = 0; i < 100'000 && g.step(proceed{}, now).more; ++i) {
    }
    for (int i = 0; i < 100; ++i) g.step(proceed{}, now); // what was hidden last is freed
  };
  settle();
  auto& table = *g.state().shared_table();
  const auto objects = table.objects();
  const auto slices = table.slices_in_use();
  const auto alone = least_cpu_ns(table);

  // 400 nodes with 100 presences each are heard once, and never again.
  const int lives = 400;
  for (int i = 0; i < lives; ++i)
    g.step(frame_in{heartbeat({"n" + std::to_string(i), {1, 1}}, hundred)}, now);
  CHECK(table.count("t") == 100 * (lives + 1));
  auto run_until = [&](instant t) {
    for (; now < t; now += o.broadcast_period) g.step(tick{}, now);
    settle();
  };
  run_until(40s);
  CHECK(table.count("t") == 100);
  CHECK(table.list("t").size() == 100);
  CHECK(table.dirty_list("t").size() == 100 * (lives + 1));
  // 40,000 presences are hidden. A walk over them would take hundreds of times as long.
  CHECK(least_cpu_ns(table) < 20 * alone + 20'000);

  // Permdown: nothing is left of them, however many there were.
  run_until(410s);
  CHECK(g.replicas().size() == 1);
  CHECK(table.dirty_list("t").size() == 100);
  CHECK(table.slices_in_use() == slices);
  CHECK(table.objects() <= objects + 5); // the tree may be divided into other nodes
  CHECK(g.holdings().peers == 0);
  CHECK(g.holdings().ended == 0);

  // One name with a thousand lives: each life replaces the one before.
  for (std::uint64_t i = 1; i <= 1000; ++i) {
    g.step(frame_in{heartbeat({"n", {i, 1}}, hundred)}, now);
    settle();
    REQUIRE(table.dirty_list("t").size() == 200);
  }
  CHECK(g.replicas().size() == 2);
  CHECK(table.slices_in_use() == slices + 1);
  CHECK(g.holdings().ended <= 1);
  CHECK(table.objects() < objects + 150);
}

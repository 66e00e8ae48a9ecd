#include "test/sim/scenarios/stories.hpp"

#include "cluster/gossip/lives.hpp"
#include "cluster/gossip/readiness.hpp"
#include "test/sim/scenarios/catch_up_runs.hpp"
#include "test/sim/scenarios/deploy_runs.hpp"
#include "test/sim/scenarios/key_runs.hpp"
#include "test/sim/scenarios/line_runs.hpp"
#include "test/sim/scenarios/load_runs.hpp"
#include "sim/world.hpp"

#include <chrono>
#include <string>

namespace rollcall::sim {

namespace {

using namespace std::chrono_literals;

void must(bool well, const std::string& what) {
  if (!well) throw violation(what);
}

std::uint64_t pulls(const world& w) {
  return w.count().frames[static_cast<std::size_t>(cluster::frame_kind::pull)];
}

void track_three(world& w, int n) {
  for (int i = 0; i < 3; ++i) w.track(n, "t", "s" + std::to_string(i));
}

/// Starts all nodes, and tracks three presences on n0 after 20 s.
void settle(world& w) {
  w.start_all();
  w.run_until(20s);
  track_three(w, 0);
}

void idle_without_pulls(world& w, instant from, instant to) {
  w.run_until(from);
  const auto before = pulls(w);
  w.run_until(to);
  must(pulls(w) == before,
       "L2: idle: " + std::to_string(pulls(w) - before) + " pulls, though nothing is missing");
}

// -- the stories --------------------------------------------------------------

void one_way(std::ostream* out) {
  world w{1, settings::calm(), out};
  w.cut({{0, 1}});
  settle(w);
  idle_without_pulls(w, 60s, 160s);
}

void late(std::ostream* out) {
  world w{1, settings::calm(), out};
  settle(w);
  w.run_until(30s);
  // The tick runs before the node reads what was sent meanwhile: the cut holds these frames back.
  w.cut({{0, 1}, {2, 1}});
  w.pause(1, 60s);
  w.run_until(90s);
  for (auto& r : w.machine(1).replicas())
    must(r.status == cluster::replica_status::up,
         "L3: after it woke, n1 called down " + to_string(r.id) + ", which lives");
  w.heal({{0, 1}, {2, 1}});
  w.run_until(100s);
  must(w.agreed(), "L1: convergence: none");
}

void bump(std::ostream* out) {
  world w{1, settings::calm(), out};
  settle(w);
  w.run_until(30s);
  w.stop(0, false);
  w.step_wall_clock(0, -3'600'000'000);
  w.start(0);
  w.track(0, "t", "x");
  w.run_until(33s);
  for (int n = 0; n < 3; ++n)
    must(w.sees(n, "t", "x"),
         "L1: convergence: the new life is not seen after two periods, at " + world::name_of(n));
}

void echo(std::ostream* out) {
  world w{1, settings::calm(), out};
  w.start_all();
  w.run_until(40'200ms);
  w.cut({{0, 1}});
  w.track(0, "t", "x");
  w.run_until(40'300ms);
  w.heal({{0, 1}});
  must(w.run_until(w.now() + 2 * w.options().broadcast_period, [&] { return w.sees(1, "t", "x"); }),
       "L1: convergence: a lost last frame is not noticed in two periods");
}

void greet(std::ostream* out) {
  auto s = settings::calm();
  s.weather.delay = 40ms;
  s.weather.exact = true;
  world w{1, s, out};
  w.start(0);
  w.start(1);
  w.run_until(20s);
  track_three(w, 0);
  track_three(w, 1);
  w.run_until(46s);
  w.start(2); // it has all links from the start; tell the other nodes of theirs:
  for (int n : {0, 1}) w.give(n, cluster::link_up{world::name_of(2)});
  must(w.run_until(46s + 3 * 40ms, [&] { return w.seen_of(2, 0) + w.seen_of(2, 1) == 6; }),
       "L1: convergence: a new node lacks presences after three one-way trips");
}

void silence(std::ostream* out) {
  auto s = settings::calm();
  s.options.down_period = 2 * s.options.broadcast_period;
  world w{1, s, out};
  settle(w);
  w.run_until(40s);
  const auto before = w.count().downs;
  idle_without_pulls(w, 40s, 140s); // nor is a peer probed
  must(w.count().downs == before, "L3: an idle peer is called down, "
                                      + std::to_string(w.count().downs - before)
                                      + " times in 100 s");
}

/// Some of these cuts lose three heartbeats, which are sent every 9 s.
void probe(std::ostream* out) {
  world w{1, settings::calm(), out};
  settle(w);
  w.run_until(40s);
  const auto before = w.count().downs;
  for (int i = 0; i < 20; ++i) {
    w.cut({{0, 1}});
    w.run_until(w.now() + 19s);
    w.heal({{0, 1}});
    w.run_until(w.now() + 10s);
  }
  must(w.count().downs == before, "L3: a peer whose heartbeats were lost is called down, "
                                      + std::to_string(w.count().downs - before) + " times of 20");
}

void ended(std::ostream* out) {
  world w{1, settings::calm(), out};
  settle(w);
  w.run_until(30s);
  cluster::frame old;
  old.from = w.machine(0).self();
  old.clocks = {{old.from, 3}};
  w.stop(0, true);
  w.run_until(31s);
  w.give(1, cluster::frame_in{cluster::encode(old)});
  must(w.machine(1).replicas().size() == 2, "S4: a life that said bye is back");
}

/// n0 has an unflushed change when it must send its clocks to n1.
void flushed(std::ostream* out) {
  auto s = settings::calm(2);
  s.options.flush_interval = 200ms;
  s.options.limits.max_outstanding_bytes = 400; // n0 acknowledges each frame of n1
  world w{1, s, out};
  w.start_all();
  w.run_until(20s);
  const auto before = pulls(w);
  for (int i = 0; i < 20; ++i) {
    w.run_until(w.now() + 700ms);
    w.track(0, "t", "first" + std::to_string(i)); // flushed at once, and opens the flush window
    w.track(0, "t", "a" + std::to_string(i));     // not flushed yet when the frame of n1 arrives
    w.track(1, "t", "b" + std::to_string(i));
  }
  w.run_until(w.now() + 10s);
  must(w.agreed(), "L1: convergence: none");
  must(pulls(w) == before,
       "L2: nothing was lost, and " + std::to_string(pulls(w) - before) + " pulls were made");
}

/// While n1 receives an answer piece by piece, one frame that n0 pushes is lost.
void recheck(std::ostream* out) {
  auto s = settings::calm(2);
  s.weather.delay = 100ms;
  s.weather.exact = true;
  s.options.limits.max_frame_presences = 1;
  s.options.limits.max_outstanding_bytes = 400;
  world w{1, s, out};
  w.start_all();
  w.run_until(40'200ms);
  for (int i = 0; i < 30; ++i) w.track(0, "t", "s" + std::to_string(i)); // too many to be pushed
  w.run_until(w.now() + 30s, [&] { return w.seen_of(1, 0) >= 10; });
  w.cut({{0, 1}});
  w.track(0, "t", "x");
  w.run_until(w.now() + 30ms);
  w.heal({{0, 1}});
  w.run_until(w.now() + 30s, [&] { return w.seen_of(1, 0) >= 30; });
  must(w.run_until(w.now() + 500ms, [&] { return w.sees(1, "t", "x"); }),
       "L1: convergence: a change that was lost during an answer is not pulled right after it");
}

/// n2 no longer hears n3, and must not ask for later changes of n3.
void downed(std::ostream* out) {
  world w{1, settings::calm(4), out};
  settle(w);
  w.track(3, "t", "before");
  w.run_until(30s);
  w.cut({{3, 2}});
  w.track(3, "t", "after");
  idle_without_pulls(w, 100s, 200s);
}

/// A frame names a life of n0 that begins in two days.
void future_lives(std::ostream* out) {
  world w{1, settings::calm(), out};
  settle(w);
  w.run_until(30s);
  cluster::frame f;
  f.from = w.machine(0).self();
  const auto wall = f.from.inc.start_us;
  f.from.inc.start_us += 2 * cluster::max_ahead_us;
  f.clocks = {{f.from, 0}};
  w.give(1, cluster::frame_in{cluster::encode(f), "n0", wall});
  must(w.seen_of(1, 0) == 3, "S4: a life that begins in two days replaced a living one");
}

/// n0 has five presences at most. The copy of n1 has five, three of them past a gap, and two
/// of these have died since.
void stale_stay(std::ostream* out) {
  auto s = settings::calm(2);
  s.options.limits.max_presences_per_replica = 5;
  s.options.limits.max_frame_presences = 1;
  s.options.limits.max_removal_log = 5;
  world w{1, s, out};
  w.start_all();
  w.run_until(20s);
  const auto pass = [&] { w.run_until(w.now() + 100ms); };
  const auto reaches = [&](bool well) { well ? w.heal({{0, 1}}) : w.cut({{0, 1}}); };
  const auto track = [&](const char* key, bool well) {
    reaches(well);
    w.track(0, "t", key);
    pass();
  };
  track("a", true);
  track("b", true);
  w.cut({{1, 0}}); // so that n1 does not pull
  track("c", false);
  track("d", false);
  for (const auto* key : {"stale", "too"}) {
    track(key, true);
    reaches(false);
    w.untrack(0, "t", key);
    pass();
  }
  track("e", true);
  must(w.seen_of(1, 0) == 5, "the copy of n1 does not have five presences at the start");
  reaches(false);
  for (int i = 0; i < 10; ++i) w.update(0, "t", "e"); // more than the removal log remembers
  pass();
  w.heal_all();
  w.run_until(w.now() + 20s);
  must(w.agreed(),
       "L1: convergence: dead presences past a gap keep out the delta that would close it");
}

/// n1 starts while a change of n0 waits for the flush. The world checks S16.
void unflushed_greeting(std::ostream* out) {
  auto s = settings::calm(2);
  s.options.flush_interval = 200ms;
  s.options.limits.max_frame_presences = 1; // else the first response brings the later changes too
  world w{1, s, out};
  w.start(0);
  w.run_until(20s);
  track_three(w, 0);
  w.start(1);
  must(w.run_until(21s, [&] { return w.is_ready(1); }), "S16: the new node does not become ready");
}

/// During a partition one presence leaves, one stays, and a key moves to n0 from n2, which then
/// drains. The world checks S13 and S17.
void catch_up(std::ostream* out) {
  world w{1, settings::calm(3), out};
  w.start_all();
  w.track(0, "t", "stays");
  w.track(0, "t", "leaves");
  w.track(2, "t", "moves");
  w.run_until(20s);
  const links partition{{0, 1}, {1, 0}};
  w.cut(partition);
  w.run_until(80s);
  must(!w.sees(1, "t", "stays"), "L3: a node behind a partition is not hidden");
  w.untrack(0, "t", "leaves");
  w.drain(2, 60s);
  w.track(0, "t", "moves");
  w.run_until(90s);
  w.heal(partition);
  must(w.run_until(110s, [&] { return w.sees(1, "t", "stays"); }),
       "L1: a node stays hidden after a partition");
  must(w.presences(1, "t").size() == 2, "S13: a key that has moved is shown twice");
}

void deploys(std::ostream* out) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) run_deploy(seed, out);
}

void ready_after_permdown(std::ostream* out) {
  auto s = settings::calm(2);
  s.options.down_period = 6s;
  s.options.permdown_period = 12s;
  s.options.limits.max_frame_presences = 1;
  world w{1, s, out};
  w.start(0);
  track_three(w, 0);
  w.run_until(20s);
  w.start(1);
  must(w.run_until(21s, [&] { return w.seen_of(1, 0) == 1; }), "L1: the transfer does not begin");
  w.stop(0, false);
  w.run_until(w.now() + cluster::readiness::stall_timeout + 2 * s.options.broadcast_period);
  must(w.is_ready(1), "S16: the permdown of a peer prolongs the wait for it");
}

void slow_join(std::ostream* out) {
  join_over_slow_line({.peers = 6, .kbit_per_second = 192}, out);
}

void congested_join(std::ostream* out) {
  join_over_slow_line({.peers = 6, .kbit_per_second = 64, .links_time_out = true}, out);
}

void visits_from_afar(std::ostream* out) {
  run_under_load({.updates = 2000, .visits = 50, .round_trip = 80ms}, out);
}

void users_of_slow_handler(std::ostream* out) {
  run_under_load({.shards = 2, .updates = 1000, .dispatches = 300, .handler = 5ms, .chatters = 100},
                 out);
}

void visits_among_many_nodes(std::ostream* out) {
  run_under_load({.nodes = 6, .visits = 300}, out);
}

void visits_to_slow_handler(std::ostream* out) {
  run_under_load({.shards = 4, .visits = 2000, .handler = 5ms}, out);
}

void messages_across_shards(std::ostream* out) {
  run_under_load({.shards = 4, .updates = 3000, .visits = 300, .handler = 500us}, out);
}

void slow_handler(std::ostream* out) {
  run_under_load({.nodes = 10, .updates = 100, .dispatches = 40, .syncs = 40, .handler = 5ms}, out);
}

void flood_of_changes(std::ostream* out) {
  const auto figures = run_under_load({.updates = 20'000, .handler = 1ms}, out);
  if (figures.frames > figures.changes / 5)
    throw violation("L6: a peer that is behind gets no batches");
}

void many_subscribers(std::ostream* out) {
  if (run_under_load({.updates = 450, .dispatches = 350, .subscribers = 2500}, out).diffs > 200)
    throw violation("L6: a shard that is behind spends its time on diffs");
}

void restarts_under_load(std::ostream* out) {
  run_under_load({.updates = 500, .visits = 500, .restarts = 8, .handler = 1ms}, out);
}

void slow_subscriber(std::ostream* out) {
  run_under_load({.updates = 2000, .subscribers = 1, .subscriber = 1ms}, out);
}

} // namespace

const std::vector<story>& all_stories() {
  static const std::vector<story> table{
      {"one_way", "n1 never hears n0, and does not pull for the slice of n0", one_way},
      {"late", "a suspended node calls no peer down if its tick runs before it reads their frames",
       late},
      {"bump", "a node whose host's clock went back is seen within two periods of its restart",
       bump},
      {"echo", "the loss of the last frame before a silence is noticed within two periods", echo},
      {"greet", "a node that joins an idle cluster has all presences within three one-way trips",
       greet},
      {"silence", "an idle peer stays up at the shortest down_period that is allowed", silence},
      {"probe", "a peer whose heartbeats were lost for nearly down_period is not called down",
       probe},
      {"ended", "a heartbeat that arrives after the bye does not bring the life back", ended},
      {"flushed", "without loss nothing is pulled, whenever nodes announce their clocks", flushed},
      {"recheck", "a change that was lost during an answer is pulled right after it", recheck},
      {"downed", "no node pulls changes of a replica that it holds down", downed},
      {"future_lives", "a life that begins days ahead of the wall clock is refused", future_lives},
      {"stale_stay", "a copy that is full of presences that have died since accepts living ones",
       stale_stay},
      {"unflushed_greeting", "a new node is not ready without changes that wait for a flush",
       unflushed_greeting},
      {"catch_up", "a presence that left during a partition does not join again", catch_up},
      {"drained_offer", "a node that starts gets the drained presences", deploys},
      {"drained_moved",
       "a drained presence that has moved does not come back on a node that starts", deploys},
      {"drained_race", "a join takes over a drained presence that arrives after it", deploys},
      {"ready_after_permdown", "a peer that dies during its transfer is skipped in time",
       ready_after_permdown},
      {"arriving", "no peer is called down while its frame arrives over a slow line", slow_join},
      {"patient", "no pull is repeated while its response arrives over a slow line", slow_join},
      {"in_transit", "a large frame is not sent again before it can have arrived", slow_join},
      {"pace", "a link that times out during a transfer wastes few bytes", congested_join},
      {"behind", "a node whose links keep stalling says that it is behind",
       change_over_narrow_path},
      {"backlog", "a node whose line is too slow for the changes says that it is behind",
       overload_slow_line},
      {"clock_step", "a node does not say that it is behind because a wall clock was set",
       set_clocks_on_slow_line},
      {"push", "a visitor's join precedes its message while changes are batched", visits_from_afar},
      {"late_leave", "a node that is behind reports a leave after the message",
       visits_to_slow_handler},
      {"in_order", "no change overtakes a message that waits for another shard",
       messages_across_shards},
      {"chain", "combined updates name the leave beside them", slow_handler},
      {"one_step", "a slow handler keeps up with changes, dispatches and syncs", slow_handler},
      {"credit", "a peer that is behind gets batches", flood_of_changes},
      {"recovery", "a node with many subscribers has time left", many_subscribers},
      {"restart", "a shard that restarts keeps the presences of its peers", restarts_under_load},
      {"lagging_subscriber", "a shard batches for a slow subscriber", slow_subscriber},
      {"full_window", "changes that exceed the send window do not wait for a tick",
       dispatch_after_burst},
      {"held_update", "users who update during a link drop stay online", updates_in_link_drop},
      {"held_last", "a user who reloads during a link drop stays online", reload_in_link_drop},
      {"held_forever", "a catch-up delays a leave or a start for a limited time", endless_catch_up},
      {"ready_whole", "a node that is ready lists those who have updated", start_among_updates},
      {"successor", "a large state survives the restart of its shard", restart_with_large_state},
      {"stays_moved", "a restart in a drain revives nobody", restart_in_drain},
      {"rejoin", "a leave is not reported after its key's next join", users_of_slow_handler},
      {"rejoin_waits", "a user's message precedes her reload", users_of_slow_handler},
      {"unlisted", "a message finds the leaves before it in the list", users_of_slow_handler},
      {"pushed_reason", "a short visit ends with its true reason", visits_among_many_nodes},
      {"claim_seen", "a claim beats those that its node has seen", contested_keys},
      {"claim_dropped", "a claim beats those of a peer that returns after its permdown",
       contested_keys},
      {"claim_shown", "a key that changes its owner is never offline", contested_keys},
      {"claim_update", "an update keeps the rank of a claim", contested_keys},
      {"claim_moved", "a loser on a draining node is told", contested_keys},
      {"claim_takeover", "a loser does not hide the winner", contested_keys},
      {"ask_winner", "a request goes to the winning claim", contested_keys},
      {"ask_unknown", "a request that was delivered never counts as safe to retry", contested_keys},
  };
  return table;
}

const story* find_story(std::string_view name) {
  for (auto& s : all_stories())
    if (s.name == name) return &s;
  return nullptr;
}

} // namespace rollcall::sim

// A shard that restarts as a new life and restores the presences of the old one.
#include "cluster/gossip/gossip.hpp"
#include "cluster/gossip/lives.hpp"
#include "cluster/wire/frame.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/gossip/others.hpp"
#include "sim/world.hpp"

#include <deque>
#include <string>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;
using sim::settings;
using sim::world;

namespace {

/// Delivers frames between the two machines until none is left.
void exchange(gossip& a, gossip& b, actions did, bool of_a, instant now) {
  std::deque<std::pair<bool, outgoing>> under_way;
  auto keep = [&](bool from_a, actions x) {
    for (auto& f : x.frames) under_way.emplace_back(from_a, f);
  };
  keep(of_a, std::move(did));
  while (!under_way.empty()) {
    auto [from_a, f] = under_way.front();
    under_way.pop_front();
    keep(!from_a, (from_a ? b : a).step(frame_in{*f.bytes}, now));
  }
}

std::size_t joins(const actions& x) {
  std::size_t n = 0;
  for (auto& r : x.reports)
    for (auto& c : r.changes) n += c.join;
  return n;
}

std::size_t leaves(const actions& x) {
  std::size_t n = 0;
  for (auto& r : x.reports) n += r.changes.size();
  return n - joins(x);
}

} // namespace

TEST_CASE("a new life that restored its presences replaces the old one in one step") {
  tracker_options o;
  o.link_grace.reset(); // otherwise the old life stays shown for that time
  const bool small = GENERATE(true, false);
  if (!small) o.limits.max_frame_presences = 5;
  gossip old{{"a", {5, 5}}, o, 0ms, 100ms}, z{{"z", {5, 6}}, o, 0ms, 100ms};
  for (int i = 0; i < 10; ++i) old.step(op_track{"t", "k" + std::to_string(i), 1, empty_meta}, 1ms);
  z.step(link_up{"a"}, 1ms);
  exchange(old, z, old.step(link_up{"z"}, 1ms), true, 1ms);
  exchange(old, z, old.step(timer_due{}, 2ms), true, 2ms);
  REQUIRE(z.state().table().count("t") == 10);

  gossip fresh{{"a", {6, 5}}, o, 10ms, 100ms};
  for (int i = 0; i < 10; ++i) {
    const ref kept{{5, 5}, static_cast<std::uint64_t>(i + 1)};
    fresh.step(op_restore{{0, "t", "k" + std::to_string(i), 1, empty_meta, kept, {}}}, 10ms);
  }
  auto hello = fresh.step(link_up{"z"}, 10ms);
  REQUIRE(hello.frames.size() == 1);
  const auto did = z.step(frame_in{*hello.frames[0].bytes}, 11ms);
  if (small) {
    CHECK(leaves(did) == 10);
    CHECK(joins(did) == 10);
    CHECK(z.state().table().count("t") == 10);
    for (auto& f : did.frames)
      CHECK(decode(*f.bytes, limits{}).frame.kind != frame_kind::pull); // nothing is missing
    // Only the first greeting contains the presences. On a link that is back it has clocks only.
    exchange(fresh, z, did, false, 12ms);
    fresh.step(link_down{"z"}, 12ms);
    const auto again = fresh.step(link_up{"z"}, 13ms);
    REQUIRE(again.frames.size() == 1);
    CHECK(again.frames[0].bytes->size() < hello.frames[0].bytes->size());
  } else {
    CHECK(leaves(did) == 10); // too large for one frame: it comes with the flush
    CHECK(joins(did) == 0);
    exchange(fresh, z, did, false, 12ms);
  }
  // The open delta is still flushed, and changes nothing.
  exchange(fresh, z, fresh.step(timer_due{}, 40ms), true, 40ms);
  CHECK(z.state().table().count("t") == 10);
  CHECK(z.state().table().list("t").to_vector() == fresh.state().table().list("t").to_vector());
  CHECK(z.replicas().at(1).id == replica_id{"a", {6, 5}});
}

TEST_CASE("a restored life with more than a send window lets its peers pull") {
  // Seed 2455: the greeting ignored the limit of the send window.
  tracker_options o;
  o.limits.max_outstanding_bytes = 400;
  gossip fresh{{"a", {6, 5}}, o, 10ms, 100ms}, z{{"z", {5, 6}}, o, 0ms, 100ms};
  z.step(link_up{"a"}, 1ms);
  for (int i = 0; i < 50; ++i) {
    const ref kept{{5, 5}, static_cast<std::uint64_t>(i + 1)};
    fresh.step(op_restore{{0, "t", "k" + std::to_string(i), 1, empty_meta, kept, {}}}, 10ms);
  }
  const auto hello = fresh.step(link_up{"z"}, 10ms);
  CHECK(fresh.holdings().most_outstanding <= 400);
  exchange(fresh, z, hello, true, 11ms);
  exchange(fresh, z, fresh.step(timer_due{}, 40ms), true, 40ms);
  CHECK(z.state().table().count("t") == 50);
}

TEST_CASE("a restored life never announces a lower clock than before") {
  // Seed 18: the greeting announced the clock of the open delta, and the answer to a peer that
  // came up before the flush announced the lower clock of the last flush.
  gossip fresh{{"a", {6, 5}}, {}, 10ms, 100ms}, z{{"z", {5, 6}}, {}, 0ms, 100ms};
  z.step(link_up{"a"}, 1ms);
  fresh.step(op_restore{{0, "t", "k", 1, empty_meta, ref{{5, 5}, 1}, {}}}, 10ms);
  crdt::clock_value before = 0;
  auto must_grow = [&](const actions& did) {
    for (auto& f : did.frames)
      for (auto& [who, clock] : decode(*f.bytes, limits{}).frame.clocks)
        if (who == fresh.self()) {
          CHECK(clock >= before);
          before = clock;
        }
  };
  const auto hello = fresh.step(link_up{"z"}, 10ms);
  must_grow(hello);
  REQUIRE(hello.frames.size() == 1);
  const auto answer = z.step(frame_in{*hello.frames[0].bytes}, 11ms);
  CHECK(z.state().table().count("t") == 1);
  REQUIRE_FALSE(answer.frames.empty());
  for (auto& f : answer.frames) must_grow(fresh.step(frame_in{*f.bytes}, 12ms)); // z is up now
  must_grow(fresh.step(timer_due{}, 40ms));
  CHECK(before == 1);
}

TEST_CASE("a wall clock that is set back by days makes no peer unheard") {
  constexpr std::uint64_t day = 24 * hour_us;
  const replica_id b{"b", {10 * day, 7}};
  frame f;
  f.from = b;
  f.clocks = {{b, 0}};
  const auto bytes = encode(f);
  const tracker_options o;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  g.step(link_up{"b"}, 1ms);
  g.step(frame_in{bytes, "b", 10 * day}, 2ms);
  auto t = instant{3ms};
  for (; t < 3 * o.effective_down_period(); t += o.broadcast_period) {
    g.step(frame_in{bytes, "b", day}, t);
    g.step(tick{}, t);
  }
  REQUIRE(g.replicas().size() == 2);
  CHECK(g.stats().lives_refused == 0);
}

TEST_CASE("a node never takes a life that it would not believe after a restart") {
  const std::uint64_t wall = 100 * hour_us;
  gossip g{{"a", {wall, 1}}, tracker_options{}, 0ms, 0ms};
  g.step(link_up{"b"}, 1ms);
  for (std::uint64_t i = 1; i <= 3; ++i) {
    frame f;
    f.from = {"b", {wall, 7}};
    f.clocks.emplace_back(f.from, 0);
    f.clocks.emplace_back(replica_id{"a", {wall + 22 * hour_us - 10 + 2 * i, 1}}, 0);
    g.step(frame_in{encode(f), "b", wall}, 2ms);
  }
  CHECK(g.self().inc.start_us > wall + 21 * hour_us);
  CHECK(g.self().inc.start_us <= wall + 22 * hour_us);
}

TEST_CASE("presences of a former life leave after down_period, however long link_grace is") {
  auto s = settings::calm(2);
  s.options.link_grace = 1h;
  s.options.down_period = 30s;
  world w{1, s};
  w.start_all();
  w.run_until(10s);
  w.track(1, "t", "gone");
  w.run_until(11s);
  w.stop(1, false);
  w.run_until(12s);
  w.start(1);
  w.run_until(20s);
  CHECK(w.sees(0, "t", "gone"));
  w.run_until(20s + w.options().effective_down_period());
  CHECK_FALSE(w.sees(0, "t", "gone"));
}

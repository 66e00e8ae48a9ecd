// Limits that are reached: replicas and presences that are down or ended are evicted for living
// ones. A refusal is reported and counted, and made up for once there is room.
#include "test/support/catch.hpp"
#include "test/cluster/gossip/others.hpp"
#include "sim/world.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;
using sim::settings;
using sim::world;

namespace {

std::size_t count(const actions& a, tracker_event_kind what) {
  return static_cast<std::size_t>(
      std::count_if(a.events.begin(), a.events.end(), [&](auto& e) { return e.what == what; }));
}

bool sends(const actions& a, std::string_view to, frame_kind kind) {
  return std::any_of(a.frames.begin(), a.frames.end(), [&](auto& f) {
    return std::find(f.to.begin(), f.to.end(), to) != f.to.end()
           && decode(*f.bytes, limits{}).frame.kind == kind;
  });
}

/// Ticks until `to`, so that silent replicas are down. Returns the time of the next tick.
instant ticks(gossip& g, instant from, instant to, const tracker_options& o) {
  for (; from <= to; from += o.broadcast_period) g.step(tick{}, from);
  return from;
}

} // namespace

TEST_CASE("the replica that is down for longest is evicted for a new node") {
  tracker_options o;
  o.limits.max_replicas = 2;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  g.step(link_up{"b"}, 1ms);
  g.step(link_up{"c"}, 1ms);
  g.step(frame_in{heartbeat_of(b)}, 2ms);
  g.step(frame_in{heartbeat_of(c)}, 3ms);
  g.step(link_down{"b"}, 4ms);
  g.step(link_down{"c"}, 4ms);
  const auto t = ticks(g, 0ms, o.effective_down_period() + 5s, o);
  CHECK(sends(g.step(link_up{"d"}, t), "d", frame_kind::heartbeat));
  const auto did = g.step(frame_in{heartbeat_of(d, 5)}, t);
  CHECK(count(did, tracker_event_kind::replica_permdown) == 1);
  CHECK(did.events.at(0).whose == b); // the first that fell silent
  CHECK(count(did, tracker_event_kind::replica_up) == 1);
  CHECK(sends(did, "d", frame_kind::pull));
  CHECK(g.stats().evicted == 1);
  CHECK(g.holdings().lives == 2);
}

TEST_CASE("a track into a full topic evicts nobody") {
  tracker_options o;
  o.limits.max_presences_per_topic = 1;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  g.step(link_up{"b"}, 1ms);
  g.step(frame_in{heartbeat_of(b)}, 2ms);
  g.step(link_down{"b"}, 4ms);
  const auto t = ticks(g, 0ms, o.effective_down_period() + 5s, o);
  CHECK(g.step(op_track{"t", "x", 1, empty_meta}, t).code == errc::none);
  const auto refused = g.step(op_track{"t", "y", 1, empty_meta}, t);
  CHECK(refused.code == errc::limit_reached);
  CHECK(count(refused, tracker_event_kind::replica_permdown) == 0);
  CHECK(g.holdings().lives == 1);
}

TEST_CASE("a member that begins one life after the other keeps few former ones") {
  gossip g{{"a", {1, 1}}, tracker_options{}, 0ms, 0ms};
  g.step(link_up{"b"}, 1ms);
  for (std::uint64_t life = 1; life <= 50; ++life) {
    frame f;
    f.from = {"b", {life, 7}};
    f.clocks = {{f.from, 0}};
    f.drain = 10min;
    g.step(frame_in{encode(f)}, 2ms);
  }
  CHECK(g.state().slices_held() < 11);
}

TEST_CASE("a replica past max_replicas is reported, and held once another one has left") {
  tracker_options o;
  o.limits.max_replicas = 1;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  g.step(link_up{"b"}, 1ms);
  g.step(frame_in{heartbeat_of(b)}, 2ms);
  g.step(link_up{"c"}, 3ms);
  const auto kept_out = g.step(frame_in{heartbeat_of(c, 5)}, 4ms);
  REQUIRE(count(kept_out, tracker_event_kind::no_room) == 1);
  CHECK(kept_out.events[0].whose == c);
  CHECK(kept_out.events[0].limit == "max_replicas");
  CHECK(kept_out.frames.empty());
  CHECK(g.replicas().size() == 2);
  CHECK(g.stats().no_room == 1);
  CHECK(count(g.step(frame_in{heartbeat_of(c, 5)}, 5ms), tracker_event_kind::no_room) == 0);

  frame bye;
  bye.kind = frame_kind::bye;
  bye.from = b;
  g.step(frame_in{encode(bye)}, 7ms);
  const auto did = g.step(frame_in{heartbeat_of(c, 5)}, 8ms);
  CHECK(count(did, tracker_event_kind::replica_up) == 1);
  CHECK(sends(did, "c", frame_kind::pull));
}

TEST_CASE("a link past the limit is greeted at its first frame after another link is gone") {
  tracker_options o;
  o.limits.max_replicas = 1;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  for (int i = 0; i < 1025; ++i) g.step(link_up{"n" + std::to_string(i)}, 1ms);
  CHECK(g.step(link_up{"c"}, 2ms).frames.empty());
  CHECK(g.holdings().peers == 1025);
  CHECK(g.stats().no_room == 1);
  g.step(link_down{"n7"}, 3ms);
  const auto bytes = heartbeat_of(c, 5);
  const auto did = g.step(frame_in{bytes, "c"}, 4ms);
  CHECK(sends(did, "c", frame_kind::heartbeat));
  CHECK(sends(did, "c", frame_kind::pull));
}

TEST_CASE("with max_replicas 2, a new node is seen in place of a killed one, and sees all") {
  auto s = settings::calm(4);
  s.options.limits.max_replicas = 2;
  s.links = sim::link_mode::signalled;
  world w{1, s};
  w.start(0);
  w.start(1);
  w.start(2);
  w.run_until(10s);
  w.track(0, "t", "k");
  w.stop(1, false);
  w.stop(2, false);
  w.run_until(60s); // down, and not yet forgotten
  w.start(3);
  w.track(3, "t", "l");
  CHECK(w.run_until(75s, [&] { return w.sees(0, "t", "l") && w.sees(3, "t", "k"); }));
}

TEST_CASE("hidden presences are evicted for new ones") {
  auto s = settings::calm(3);
  s.options.limits.max_presences = 6;
  s.options.limits.batch = 1;
  world w{1, s};
  w.start(0);
  w.start(1);
  w.run_until(10s);
  for (int i = 0; i < 5; ++i) w.track(1, "t", "dead" + std::to_string(i));
  w.run_until(20s);
  w.stop(1, false);
  w.run_until(60s);
  REQUIRE(w.machine(0).state().table().size() == 5);
  SECTION("for another node") {
    w.start(2);
    for (int i = 0; i < 5; ++i) w.track(2, "t", "k" + std::to_string(i));
    CHECK(w.run_until(75s, [&] { return w.seen_of(0, 2) == 5; }));
  }
  SECTION("for this node") {
    for (int i = 0; i < 6; ++i) CHECK(w.track(0, "t", "k" + std::to_string(i)) == errc::none);
    CHECK(w.track(0, "t", "one more") == errc::limit_reached);
  }
}

TEST_CASE("presences that linger after a drain are evicted for new ones") {
  auto s = settings::calm(2);
  s.options.limits.max_presences = 2;
  world w{1, s};
  w.start_all();
  w.run_until(10s);
  w.track(1, "t", "old1");
  w.track(1, "t", "old2");
  w.run_until(11s);
  w.drain(1, 60s);
  w.run_until(12s);
  w.stop(1, true);
  w.run_until(13s);
  REQUIRE(w.sees(0, "t", "old1")); // until the lease ends
  SECTION("for the next life") {
    w.start(1);
    w.track(1, "t", "new1");
    w.track(1, "t", "new2");
    CHECK(w.run_until(20s, [&] { return w.sees(0, "t", "new1") && w.sees(0, "t", "new2"); }));
  }
  SECTION("for this node") { CHECK(w.track(0, "t", "here") == errc::none); }
}

TEST_CASE("presences of an ended actor that are still being untracked make room for new ones") {
  tracker_options o;
  o.limits.batch = 1;
  SECTION("at max_presences") { o.limits.max_presences = 3; }
  SECTION("at max_presences_per_replica") { o.limits.max_presences_per_replica = 3; }
  gossip g{{"a", {1, 1}}, o, 0ms, 100ms};
  for (auto key : {"k", "l", "m"}) g.step(op_track{"t", key, 7, empty_meta}, 1ms);
  const std::uint64_t dead[] = {7};
  g.step(op_actors_gone{dead}, 2ms); // one of three, in this step
  CHECK(g.step(op_track{"t", "n", 8, empty_meta}, 2ms).code == errc::none);
  CHECK(g.step(op_track{"t", "o", 8, empty_meta}, 2ms).code == errc::none);
  CHECK(g.step(op_track{"t", "p", 8, empty_meta}, 2ms).code == errc::none);
  CHECK(g.step(op_track{"t", "q", 8, empty_meta}, 2ms).code == errc::limit_reached);
}

TEST_CASE("presences past max_presences are reported, and pulled once there is room") {
  tracker_options o;
  o.limits.max_presences = 2;
  gossip g{{"a", {1, 1}}, o, 0ms, 100ms};
  g.step(link_up{"b"}, 1ms);
  g.step(op_track{"t", "own", 1, empty_meta}, 1ms);
  frame push;
  push.from = b;
  push.clocks = {{b, 2}};
  push.deltas.push_back({b, crdt::range{0, 2, {}, {}}});
  auto& adds = std::get<crdt::range>(push.deltas[0].what).adds;
  adds.emplace_back(1, "t", "k", 1, empty_meta);
  adds.emplace_back(2, "t", "l", 1, empty_meta);
  const auto did = g.step(frame_in{encode(push)}, 2ms);
  REQUIRE(count(did, tracker_event_kind::no_room) == 1);
  CHECK(did.events.back().limit == "max_presences");
  CHECK(g.stats().no_room == 1);
  CHECK(sends(did, "b", frame_kind::pull)); // it is a gap

  g.step(op_untrack{"t", "own", 1}, 3ms);
  CHECK(sends(g.step(tick{}, 2s), "b", frame_kind::pull)); // and stays one
  push.kind = frame_kind::state;
  push.at = answer_position{{b, 1}, 0, true};
  g.step(frame_in{encode(push)}, 2s);
  CHECK(g.state().table().count("t") == 2);
  CHECK_FALSE(sends(g.step(tick{}, 4s), "b", frame_kind::pull));
}

TEST_CASE("a replica's presences and bytes are limited by itself and by its peers") {
  auto s = settings::calm(2);
  s.options.limits.max_presences_per_replica = 3;
  world w{1, s};
  w.start_all();
  w.run_until(10s);
  for (int i = 0; i < 3; ++i) REQUIRE(w.track(0, "t", "k" + std::to_string(i)) == errc::none);
  CHECK(w.track(0, "t", "k3") == errc::limit_reached);
  CHECK(w.update(0, "t", "k0") == errc::none);
  w.run_until(20s);
  CHECK(w.agreed());

  // The presences of a peer that exceeds a limit are refused.
  frame push;
  push.from = b;
  crdt::range many{0, 10, {}, {}};
  std::vector<std::string> keys;
  for (char x = 'a'; x <= 'j'; ++x) keys.emplace_back(1, x);
  for (std::size_t i = 0; i < keys.size(); ++i)
    many.adds.emplace_back(i + 1, "t", keys[i], 1, empty_meta);
  push.clocks = {{b, 10}};
  push.deltas.push_back({b, many});
  tracker_options by_number, by_bytes;
  by_number.limits.max_presences_per_replica = 9;
  by_bytes.limits.max_bytes_per_replica = 300;
  for (const auto& [o, limit] : {std::pair{by_number, "max_presences_per_replica"},
                                 std::pair{by_bytes, "max_bytes_per_replica"}}) {
    CAPTURE(limit);
    gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
    g.step(link_up{"b"}, 1ms);
    const auto did = g.step(frame_in{encode(push)}, 2ms);
    CHECK(g.state().table().size() == 0);
    REQUIRE(count(did, tracker_event_kind::no_room) == 1);
    CHECK(did.events.back().limit == limit);
  }
}

TEST_CASE("updates count against max_bytes_per_replica") {
  tracker_options o;
  o.limits.max_bytes_per_replica = 200;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  const rollcall::meta large{{"x", std::string(150, 'x')}};
  CHECK(g.step(op_track{"t", "k", 1, empty_meta}, 1ms).code == errc::none);
  CHECK(g.step(op_update{"t", "k", 1, large.bytes()}, 2ms).code == errc::limit_reached);
  CHECK(g.step(op_track{"t", "l", 1, empty_meta}, 3ms).code == errc::none);
  CHECK(g.step(op_track{"t", "m", 1, empty_meta}, 4ms).code == errc::limit_reached);
  CHECK(g.step(op_untrack{"t", "l", 1}, 5ms).code == errc::none);
  CHECK(g.step(op_track{"t", "m", 1, empty_meta}, 6ms).code == errc::none);
}

TEST_CASE("4,096 replicas are held by default, and one more is reported") {
  const tracker_options o;
  gossip g{{"a", {1, 1}}, o, 0ms, 0ms};
  for (std::uint64_t i = 0; i < 4096; ++i) {
    const auto name = "n" + std::to_string(i);
    g.step(link_up{name}, 1ms);
    g.step(frame_in{heartbeat_of({name, {2, i}})}, 2ms);
  }
  CHECK(g.holdings().lives == 4096);
  CHECK(g.stats().no_room == 0);
  g.step(link_up{"one more"}, 3ms);
  const auto did = g.step(frame_in{heartbeat_of({"one more", {3, 3}})}, 3ms);
  CHECK(count(did, tracker_event_kind::no_room) == 1);
  CHECK(g.holdings().lives == 4096);
}

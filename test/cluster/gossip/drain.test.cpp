// Nodes that drain, restart or lose their link: how long their presences stay shown, and when
// a join elsewhere takes one over.
#include "test/support/catch.hpp"
#include "sim/world.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

namespace {

/// Three nodes; n0 has "ada" in "t".
struct three {
  sim::world w{3, sim::settings::calm(3)};

  three() {
    w.start_all();
    w.run_until(5s);
    w.track(0, "t", "ada");
    w.run_until(6s);
  }
  void pass(millis t) { w.run_until(w.now() + t); }
  std::size_t count(int n) const { return w.machine(n).state().table().count("t"); }
};

} // namespace

TEST_CASE("presences of a drained node are shown until its lease ends, even after its bye") {
  three x;
  x.w.drain(0, 10s);
  x.pass(100ms);
  x.w.stop(0, true);
  x.pass(9s);
  CHECK(x.count(1) == 1);
  CHECK(x.count(2) == 1);
  x.pass(2s);
  CHECK(x.count(1) == 0);
  CHECK(x.count(2) == 0);
}

TEST_CASE("a key that is tracked elsewhere within the lease takes over one presence") {
  three x;
  x.w.drain(0, 10s);
  x.pass(100ms);
  x.w.track(1, "t", "ada");
  x.pass(100ms);
  for (int n = 0; n < 3; ++n) CHECK(x.count(n) == 1); // the simulation checks that it was a move
  x.w.track(2, "t", "ada");
  x.pass(100ms);
  for (int n = 0; n < 3; ++n) CHECK(x.count(n) == 2); // nothing is left to take over
  x.pass(11s);
  for (int n = 0; n < 3; ++n) CHECK(x.count(n) == 2);
  CHECK(x.w.seen_of(1, 0) == 0);
}

TEST_CASE("a draining node refuses new tracks, and its presences leave when its lease ends") {
  three x;
  x.w.drain(0, 2s);
  CHECK(x.w.track(0, "t", "bob") == errc::draining);
  CHECK(x.w.update(0, "t", "ada") == errc::none);
  x.pass(1s);
  CHECK(x.count(0) == 1);
  x.pass(2s);
  for (int n = 0; n < 3; ++n) CHECK(x.count(n) == 0);
}

TEST_CASE("presences of a node that restarts within link_grace are taken over key by key") {
  three x;
  x.w.stop(0, false);
  x.w.start(0);
  x.pass(500ms);
  CHECK(x.count(1) == 1); // of its old life
  x.w.track(0, "t", "ada");
  x.pass(100ms);
  CHECK(x.count(1) == 1);
  x.pass(5s);
  CHECK(x.count(1) == 1);
  CHECK(x.w.seen_of(1, 0) == 1);
}

TEST_CASE("a presence taken over while its link was lost is shown again when the link is back") {
  auto s = sim::settings::calm(2);
  gossip g{{"a", {1, 1}}, s.options, 0ms, 100'000ms};
  const replica_id b{"b", {7, 7}};
  auto frame_of_b = [&](std::optional<crdt::range> what) {
    frame f;
    f.from = b;
    f.clocks = {{b, 1}};
    if (what) f.deltas.push_back({b, std::move(*what)});
    return encode(f);
  };
  crdt::range joined;
  joined.b = 1;
  const auto none = rollcall::meta{};
  joined.adds.emplace_back(1, "t", "ada", 5, none.bytes());
  g.step(link_up{"b"}, 1ms);
  g.step(frame_in{frame_of_b(joined)}, 2ms);
  g.step(link_down{"b"}, 3ms);
  auto did = g.step(op_track{"t", "ada", 1, none.bytes()}, 4ms);
  REQUIRE(did.reports.size() == 1);
  REQUIRE(did.reports[0].changes.size() == 2); // one diff
  CHECK(did.reports[0].changes[0].why == leave_reason::moved);
  CHECK(did.reports[0].changes[1].join);
  CHECK(g.state().table().count("t") == 1);
  g.step(link_up{"b"}, 5ms);
  CHECK(g.state().table().count("t") == 1); // no frame has arrived yet
  did = g.step(frame_in{frame_of_b(std::nullopt)}, 6ms);
  CHECK(g.state().table().count("t") == 2);
}

TEST_CASE("a drain is answered once all linked peers have heard of it") {
  three x;
  CHECK_FALSE(x.w.machine(0).drain_waits());
  x.w.drain(0, 10s);
  CHECK(x.w.machine(0).drain_waits());
  x.pass(100ms); // the simulation checks that both know
  CHECK_FALSE(x.w.machine(0).drain_waits());
}

TEST_CASE("a drain waits for a suspended peer for one second at most") {
  three x;
  x.w.pause(2, 20s);
  x.w.drain(0, 10s);
  x.pass(990ms);
  CHECK(x.w.machine(0).drain_waits());
  x.pass(20ms);
  CHECK_FALSE(x.w.machine(0).drain_waits());
}

TEST_CASE("a node without peers drains without waiting") {
  sim::world w{1, sim::settings::calm(1)};
  w.start_all();
  w.run_until(1s);
  w.drain(0, 10s);
  CHECK_FALSE(w.machine(0).drain_waits());
}

TEST_CASE("a lease that is not positive, or longer than permdown_period, is refused") {
  gossip g{{"a", {1, 1}}, {}, 0ms, 100ms};
  CHECK(g.step(op_drain{0ms}, 1ms).code == errc::bad_lease);
  CHECK(g.step(op_drain{-1ms}, 1ms).code == errc::bad_lease);
  CHECK(g.step(op_drain{87'600h}, 1ms).code == errc::bad_lease);
  CHECK_FALSE(g.draining());
  CHECK(g.step(op_drain{30s}, 1ms).code == errc::none);
  CHECK(g.draining());
}

TEST_CASE("a full topic admits a key that takes over a drained presence, and no other") {
  limits small;
  small.max_presences_per_topic = 2;
  crdt::store old{{"old", {1, 1}}, small};
  crdt::store next{{"next", {1, 1}}, small};
  crdt::changes did;
  for (const auto* key : {"ada", "bob"}) REQUIRE(old.track("t", key, 1, meta{}.bytes(), did) == errc::none);
  auto all = old.begin_answer(0);
  next.open(old.self());
  next.merge(*old.next_piece(all, {}, 10, 1000), did);
  CHECK(next.track("t", "ada", 1, meta{}.bytes(), did) == errc::limit_reached);
  next.linger(old.self());
  CHECK(next.track("t", "eve", 1, meta{}.bytes(), did) == errc::limit_reached);
  CHECK(next.track("t", "ada", 1, meta{}.bytes(), did) == errc::none);
  CHECK(next.track("t", "ada", 2, meta{}.bytes(), did) == errc::limit_reached);
  CHECK(next.table().topic_size("t") == 2);
}

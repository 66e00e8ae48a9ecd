// Replication between several nodes.
#include "actors/messages/call.hpp"
#include "test/actors/socket_nodes.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <atomic>

using namespace fixture;

TEST_CASE("a join, an update and a leave on one node are seen on all others") {
  const auto size = GENERATE(as<std::size_t>{}, 1, 4);
  notes heard;
  virtual_nodes net;
  auto a = net.started("a", patient(size));
  auto b = net.started("b", patient(size));
  auto c = net.started("c", patient(size),
                      scripted_handler({.diff = [&](auto&, auto& d) { heard.add(brief(d)); }}));
  auto ada = net.idle("a");
  const auto first = a.track(ada, "room", "ada", {{"n", 1}});
  REQUIRE(first);
  CHECK(net.run_until([&] { return b.count("room") == 1 && c.count("room") == 1; }));
  const auto seen = b.list("room").to_vector().at(0);
  CHECK(seen.ref == *first);
  CHECK(seen.who.replica.name == "a");
  CHECK(seen.who.actor == ada.id());
  CHECK(seen.meta == meta{{"n", 1}});
  // Only its owner can untrack a presence.
  CHECK(code(b.untrack(seen.who, "room", "ada")) == errc::not_local);
  const auto second = a.update(ada, "room", "ada", {{"n", 2}});
  REQUIRE(second);
  CHECK(net.run_until([&] {
    const auto now = c.list("room");
    return now.size() == 1 && (*now.begin()).ref() == second->ref
           && (*now.begin()).prev_ref() == *first;
  }));
  caf::anon_send_exit(ada, caf::exit_reason::kill);
  CHECK(net.run_until([&] { return b.count("room") == 0 && c.count("room") == 0; }));
  CHECK(net.run_until([&] {
    return heard.get() == std::vector<std::string>{"+ada", "-ada +ada", "-ada"};
  }));
}

TEST_CASE("the same topic and key on two nodes are two presences, in the same order on both") {
  two_nodes net;
  auto &a = net.a, &b = net.b;
  REQUIRE(a.track(net.idle("a"), "room", "x"));
  REQUIRE(b.track(net.idle("b"), "room", "x"));
  CHECK(net.run_until([&] { return a.count("room") == 2 && b.count("room") == 2; }));
  const auto on_a = a.list("room").to_vector();
  const auto on_b = b.list("room").to_vector();
  CHECK(on_a == on_b);
  CHECK(on_a[0].ref < on_a[1].ref);
}

TEST_CASE("permdown and an orderly stop drop the presences at once") {
  const bool permdown = GENERATE(true, false);
  notes events;
  two_nodes net;
  auto &a = net.a, &b = net.b;
  REQUIRE(b.observe([&](const rollcall::tracker_event& e) {
    events.add(rollcall::to_string(e.kind) + " " + e.replica.name);
  }));
  auto ada = net.idle("a");
  REQUIRE(a.track(ada, "room", "ada"));
  CHECK(net.run_until([&] { return b.count("room") == 1; }));
  CHECK(b.replicas()->size() == 2);
  REQUIRE(code(permdown ? a.graceful_permdown() : a.stop()) == errc::none);
  CHECK(net.run_until([&] { return b.count("room") == 0 && b.dirty_list("room").empty(); }));
  CHECK(net.run_until([&] { return events.count("replica_permdown a") == 1; }));
  CHECK(b.replicas()->size() == 1);
}

TEST_CASE(
    "presences of a silent node are hidden except from dirty_list, and shown when it is heard") {
  notes events;
  two_nodes net{quick()};
  auto &a = net.a, &b = net.b;
  REQUIRE(b.observe(
      [&](const rollcall::tracker_event& e) { events.add(rollcall::to_string(e.kind)); }));
  REQUIRE(a.track(net.idle("a"), "room", "ada"));
  CHECK(net.run_until([&] { return b.count("room") == 1; }));
  net.block("a", "b");
  CHECK(net.run_until([&] { return b.count("room") == 0; }));
  CHECK(b.dirty_list("room").size() == 1);
  CHECK(net.run_until([&] { return events.count("replica_down") == 1; }));
  net.block("a", "b", false);
  CHECK(net.run_until([&] { return b.count("room") == 1; }));
}

TEST_CASE("a late observer gets one event for each replica that is already up") {
  notes events; // outlives the trackers
  virtual_nodes net{GENERATE(range(1U, 21U))};
  auto a = net.started("a", patient());
  auto b = net.started("b", patient());
  auto c = net.started("c", patient());
  const auto all = [](const rollcall::tracker& t) {
    const auto x = t.replicas();
    return x && x->size() == 3;
  };
  CHECK(net.run_until([&] { return all(a) && all(b) && all(c); }));
  net.block("a", "c");
  rollcall::compat::anon_send(
      caf::actor_cast<rollcall::actors::inner_shard>(c.shard(0)),
      rollcall::actors::call_msg{[] { throw std::runtime_error("crash"); }});
  REQUIRE(a.observe([&](const rollcall::tracker_event& e) {
    events.add(rollcall::to_string(e.kind) + " " + e.replica.name);
  }));
  CHECK(net.run_until([&] { return events.count("replica_up b") == 1; }));
  CHECK(events.count("replica_up b") == 1);
  net.block("a", "c", false);
  CHECK(
      net.run_until([&] { return events.count("replica_up c") >= 1; })); // of its old or its new life
  // A query that was lost in the crash has no answer, so it is repeated.
  CHECK(net.run_until([&] { return all(a) && all(c); }));
  CHECK(events.count("replica_up b") == 1);
}

TEST_CASE("a restarted shard starts only after the old one has cleaned up") {
  // CAF 1.x reports the end of an actor before its cleanup, so the two shards overlapped. Then the
  // restart was not counted, and the cleanup of the old shard detached the new one from the
  // network.
  constexpr std::size_t shards = 48;
  const auto options = patient(shards);
  two_socket_nodes net{options};
  auto &a = net.a, &b = net.b;
  auto ada = net.sa.idle();
  const auto topics = [](const rollcall::tracker& t) { return t.topics().size(); };
  for (int i = 0; i < 300; ++i) REQUIRE(a.track(ada, "room" + std::to_string(i), "ada"));
  CHECK(eventually([&] { return topics(b) == 300; }));
  for (std::uint64_t round = 1; round <= 2; ++round) {
    for (std::size_t i = 0; i < shards; ++i)
      rollcall::compat::anon_send(
          caf::actor_cast<rollcall::actors::inner_shard>(a.shard(i)),
          rollcall::actors::call_msg{[] { throw std::runtime_error("crash"); }});
    CHECK(eventually([&] { return a.stats() && a.stats()->restarts == round * shards; }));
    const auto lives = a.replicas().value();
    // The other node hears each new life.
    CHECK(eventually([&] {
      const auto seen = b.replicas().value();
      return std::all_of(lives.begin(), lives.end(), [&](const rollcall::replica_state& x) {
        return x.id.name != "a" || std::any_of(seen.begin(), seen.end(), [&](const auto& y) {
                 return y.id == x.id;
               });
      });
    }));
    CHECK(eventually([&] { return topics(b) == 300; }));
    std::this_thread::sleep_for(1100ms); // more restarts in one second would end the tracker
  }
}

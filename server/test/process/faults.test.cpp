// Nodes that are killed, suspended, cut off, and come back.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"

#include <algorithm>

using namespace rollcall::test;
using namespace std::chrono_literals;

TEST_CASE(
    "presences of a killed node are hidden after down_period and dropped after permdown_period") {
  const std::vector<std::string> periods = {
      "--broadcast-period", "150ms", "--max-silent-periods", "3",
      "--down-period",      "1s",    "--permdown-period",    "15s"}; // the machine may stand still in between
  node a({.name = "a", .periods = periods}),
      b({.name = "b", .seeds = {a.address()}, .periods = periods});
  a.track("ada", "lobby", "ada");
  b.track("bob", "lobby", "bob");
  REQUIRE(eventually([&] { return b.list("lobby") == keys{"ada", "bob"}; }));
  a.kill();
  CHECK(eventually([&] { return b.list("lobby") == keys{"bob"}; }));
  CHECK(b.replica("a") == "down");
  CHECK(b.list("lobby", "dirty_list") == keys{"ada", "bob"});
  CHECK(eventually([&] { return b.list("lobby", "dirty_list") == keys{"bob"}; }));
  CHECK(b.replica("a").empty());
  const auto events = b.events_until([](const auto& all) {
    return told(all, "replica_permdown", "a") && told(all, "peer_down", "a");
  });
  CHECK(told(events, "replica_down", "a"));
}

TEST_CASE("presences of a killed node leave although its next process has no such tracker yet") {
  const std::vector<std::string> slow = {"--down-period", "1h", "--permdown-period", "2h"};
  node a({.name = "a", .periods = slow}), b({.name = "b", .seeds = {a.address()}, .periods = slow});
  b.track("bob", "lobby", "bob");
  REQUIRE(eventually([&] { return a.list("lobby") == keys{"bob"}; }));
  b.kill();
  node next({.name = "b",
             .seeds = {a.address()},
             .listen = b.address(),
             .periods = slow,
             .more = {"--tracker", "another"}});
  CHECK(eventually([&] { return a.list("lobby").empty(); })); // after link_grace
  const auto why = a.ask(R"({"op":"why","topic":"lobby","key":"bob"})");
  const auto& last = why.at("story").as_array().back().as_object();
  CHECK(mentions(text(last, "text"), "the link to b was lost"));
}

TEST_CASE("a killed peer is said to have closed the connection, also where both had dialed") {
  keys all;
  {
    const node a({.name = "a"}), b({.name = "b"}), c({.name = "c"});
    all = {a.address(), b.address(), c.address()};
  }
  node a({.name = "a", .seeds = all, .listen = all[0]}),
      b({.name = "b", .seeds = all, .listen = all[1]}),
      c({.name = "c", .seeds = all, .listen = all[2]});
  REQUIRE(eventually([&] { return c.replica("a") == "up" && c.replica("b") == "up"; }));
  // CAF has closed one connection of each pair, and each answer of the endpoint comes after a tick.
  CHECK(always([&] { return c.ask(R"({"op":"stats"})").contains("ok"); }, 1s));
  c.events();
  a.kill();
  b.kill();
  std::vector<std::string> reasons;
  REQUIRE(eventually([&] {
    for (const auto& e : c.events())
      if (text(e, "event") == "peer_down") reasons.push_back(text(e, "reason"));
    return reasons.size() == 2;
  }));
  CHECK(reasons == keys(2, "the peer closed the connection"));
}

TEST_CASE("a suspended node is down for the others, and up again when it resumes") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
  a.track("ada", "lobby", "ada");
  b.track("bob", "lobby", "bob");
  const keys all{"ada", "bob"};
  REQUIRE(eventually([&] { return a.list("lobby") == all && b.list("lobby") == all; }));
  a.suspend();
  CHECK(eventually([&] { return b.list("lobby") == keys{"bob"} && b.replica("a") == "down"; }));
  b.events_until([](const auto& events) { return told(events, "replica_down", "a"); });
  b.track("bea", "lobby", "bea");
  a.resume();
  const keys more{"ada", "bea", "bob"};
  CHECK(eventually([&] { return a.list("lobby") == more && b.list("lobby") == more; }));
  b.events_until([](const auto& events) { return told(events, "replica_up", "a"); });
}

TEST_CASE("a partition hides both sides from each other until it heals") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}}),
      c({.name = "c", .seeds = {a.address()}});
  a.track("ada", "lobby", "ada");
  b.track("bob", "lobby", "bob");
  c.track("cat", "lobby", "cat");
  const keys all{"ada", "bob", "cat"};
  for (auto* n : {&a, &b, &c}) REQUIRE(eventually([&] { return n->list("lobby") == all; }));
  for (auto* peer : {R"("a")", R"("c")"})
    CHECK(b.ask(R"({"op":"block","peer":)" + std::string(peer) + "}").contains("ok"));
  CHECK(eventually([&] { return a.list("lobby") == keys{"ada", "cat"}; }));
  CHECK(eventually([&] { return c.list("lobby") == keys{"ada", "cat"}; }));
  CHECK(eventually([&] { return b.list("lobby") == keys{"bob"}; }));
  b.ask(R"({"op":"kill","as":"bob"})");
  b.track("ben", "lobby", "ben");
  a.track("amy", "lobby", "amy");
  for (auto* peer : {R"("a")", R"("c")"})
    CHECK(b.ask(R"({"op":"unblock","peer":)" + std::string(peer) + "}").contains("ok"));
  for (auto* n : {&a, &b, &c}) {
    INFO(n->name());
    CHECK(eventually([&] { return n->list("lobby") == keys{"ada", "amy", "ben", "cat"}; }));
  }
}

TEST_CASE("a link that is blocked in one direction still works in the other") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
  a.track("ada", "lobby", "ada");
  b.track("bob", "lobby", "bob");
  const keys all{"ada", "bob"};
  REQUIRE(eventually([&] { return a.list("lobby") == all && b.list("lobby") == all; }));
  CHECK(b.ask(R"({"op":"block","peer":"a","direction":"in"})").contains("ok"));
  CHECK(eventually([&] { return b.list("lobby") == keys{"bob"}; }));
  CHECK(a.list("lobby") == all); // a still hears b
  CHECK(b.ask(R"({"op":"unblock","peer":"a","direction":"in"})").contains("ok"));
  CHECK(eventually([&] { return a.list("lobby") == all && b.list("lobby") == all; }));
}

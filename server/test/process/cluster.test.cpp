// Clusters of real nodes: shared presences, a late join, many presences, several shards.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"

#include <boost/json/array.hpp>

#include <algorithm>
#include <chrono>

using namespace rollcall::test;
using namespace std::chrono_literals;

TEST_CASE("three nodes from one seed see each other's presences") {
  node a({.name = "a"});
  node b({.name = "b", .seeds = {a.address()}}), c({.name = "c", .seeds = {a.address()}});
  const auto ref = a.track("ada", "lobby", "ada", R"({"status":"here","n":1,"x":1.0})");
  b.track("bob", "lobby", "bob");
  c.track("cat", "lobby", "cat");
  for (auto* n : {&a, &b, &c}) {
    INFO(n->name() << n->log());
    CHECK(eventually([&] { return n->list("lobby") == keys{"ada", "bob", "cat"}; }));
    for (auto name : {"a", "b", "c"}) CHECK(eventually([&] { return n->replica(name) == "up"; }));
  }
  const auto seen = c.presences("lobby").front();
  CHECK(text(seen, "ref") == ref);
  CHECK(text(seen, "replica") == "a");
  CHECK(text(seen, "pid").substr(0, 2) == "a#");
  CHECK_FALSE(seen.contains("prev_ref"));
  const auto& meta = seen.at("meta").as_object();
  CHECK(text(meta, "status") == "here");
  CHECK(meta.at("n").is_int64());
  CHECK(meta.at("x").is_double());

  // The only seed of b and c is a, and they have found each other.
  const auto peers = b.ask(R"({"op":"peers"})").at("peers").as_array();
  CHECK(peers.size() == 2);
  const auto version = text(a.ready(), "version");
  for (const auto& p : peers) {
    CHECK(text(p.as_object(), "state") == "up");
    CHECK(text(p.as_object(), "version") == version);
  }
  const auto events = b.events_until([](const auto& all) {
    return told(all, "peer_up", "a") && told(all, "peer_up", "c") && told(all, "replica_up", "a")
           && told(all, "replica_up", "c");
  });
  for (const auto& e : events)
    if (text(e, "event") == "peer_up") CHECK(text(e, "version") == version);
}

TEST_CASE("stats tell how long changes took to arrive from another node") {
  node a({.name = "a"});
  node b({.name = "b", .seeds = {a.address()}});
  CHECK(eventually([&] { return a.replica("b") == "up" && b.replica("a") == "up"; }));
  int keys = 0;
  CHECK(eventually([&] { // a change whose frame was lost is pulled, and not measured
    a.track("ada", "lobby", "key " + std::to_string(keys++));
    return !b.ask(R"({"op":"stats"})").at("lag_under_ms").as_object().empty();
  }));
}

TEST_CASE("the ready event contains name, address and process id") {
  node a({.name = "a"});
  CHECK(text(a.ready(), "name") == "a");
  CHECK(a.address().rfind("127.0.0.1:", 0) == 0);
  CHECK(a.address() != "127.0.0.1:0");
  CHECK(a.ready().at("pid").to_number<pid_t>() == a.process().pid());
}

TEST_CASE("a node that joins an idle cluster does not wait for a heartbeat") {
  // An idle node sends a heartbeat every 150 s.
  const std::vector<std::string> rare{"--down-period", "10min", "--max-silent-periods", "100"};
  node a({.name = "a", .periods = rare}), b({.name = "b", .seeds = {a.address()}, .periods = rare});
  for (int i = 0; i < 100; ++i) a.track("many", "lobby", "a" + std::to_string(i));
  b.track("bob", "lobby", "bob");
  REQUIRE(eventually([&] { return b.count("lobby") == 101 && a.count("lobby") == 101; }));
  const auto frames = [&] { return a.ask(R"({"op":"stats"})").at("frames_out"); };
  REQUIRE(eventually([&] { // A node is idle if it sends nothing for two periods.
    const auto before = frames();
    return always([&] { return frames() == before; }, 3s);
  }));
  node c({.name = "c", .seeds = {a.address()}, .periods = rare});
  CHECK(eventually([&] { return c.count("lobby") == 101; }, 60s));
}

TEST_CASE("ten thousand presences that are tracked at once all arrive") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
  REQUIRE(eventually([&] { return b.replica("a") == "up"; }));
  const auto answer =
      a.ask(R"({"op":"track_many","as":"crowd","topic":"hall","keys":[0,10000],"meta":{"s":"x"}})");
  CHECK(answer.at("count").to_number<int>() == 10000);
  CHECK(answer.at("ms").to_number<double>() >= 0);
  CHECK(a.count("hall") == 10000);
  REQUIRE(eventually([&] { return b.count("hall") == 10000; }));
  CHECK(a.presences("hall") == b.presences("hall"));
  CHECK(b.list("hall").front() == "k0");
  CHECK(b.list("hall").back() == "k9999");

  a.ask(R"({"op":"kill","as":"crowd"})");
  CHECK(eventually([&] { return a.count("hall") == 0 && b.count("hall") == 0; }));
}

TEST_CASE("a tracker with several shards lists the topics of all of them") {
  node a({.name = "a", .more = {"--pool-size", "4"}});
  node b({.name = "b", .seeds = {a.address()}, .more = {"--pool-size", "4"}});
  for (int i = 0; i < 20; ++i) a.track("ada", "room:" + std::to_string(i), "ada");
  CHECK(eventually(
      [&] { return b.ask(R"({"op":"topics"})").at("topics").as_object().size() == 20; }));
  const auto topics = b.ask(R"({"op":"topics"})").at("topics").as_object();
  for (const auto& topic : topics) CHECK(topic.value() == 1);
  const auto replicas = b.ask(R"({"op":"replicas"})").at("replicas").as_array();
  CHECK(replicas.size() == 8);
  CHECK(replicas.front().as_object().contains("shard"));
  a.ask(R"({"op":"untrack","as":"ada"})");
  CHECK(eventually([&] { return b.ask(R"({"op":"topics"})").at("topics").as_object().empty(); }));
}

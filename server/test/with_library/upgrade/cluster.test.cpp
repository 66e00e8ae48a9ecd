// Nodes of the current and of the next version in one cluster.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"

#include <boost/json/array.hpp>

#include <thread>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

std::uint64_t unknown_frames(node& x) {
  return x.ask(R"({"op":"stats"})").at("frames_unknown").to_number<std::uint64_t>();
}

} // namespace

TEST_CASE("nodes of the current and of the next wire version form one cluster") {
  node a({.name = "a"});
  node next({.name = "b", .seeds = {a.address()}, .program = ROLLCALL_NEXT_PROGRAM});
  node c({.name = "c", .seeds = {next.address()}}); // joins through the new one
  a.track("ada", "lobby", "ada", R"({"status":"here"})");
  next.track("bob", "lobby", "bob");
  c.track("cat", "lobby", "cat");
  const keys all{"ada", "bob", "cat"};
  for (auto* n : {&a, &next, &c}) {
    INFO(n->name() << n->log());
    CHECK(eventually([&] { return n->list("lobby") == all; }));
  }
  // Changes reach the others in both directions. The current version counts the frames that it
  // cannot read, and pulls what it missed.
  for (int i = 0; i < 60; ++i) {
    const auto key = "k" + std::to_string(i);
    for (auto* n : {&a, &next, &c}) {
      n->track("crowd", "hall", n->name() + key);
      if (i % 3 == 0)
        n->ask(R"({"op":"untrack","as":"crowd","topic":"hall","key":")" + n->name() + key + "\"}");
    }
    if (i % 10 == 0) std::this_thread::sleep_for(200ms);
  }
  for (auto* n : {&a, &next, &c}) {
    INFO(n->name() << n->log());
    CHECK(eventually([&] { return n->count("hall") == 120; }));
    CHECK(n->presences("hall") == a.presences("hall"));
  }
  // Only every 16th heartbeat is of the unknown kind, and an idle node sends few: `next` goes on
  // changing until both others have met one.
  int changes = 0;
  CHECK(eventually([&] {
    next.track("crowd", "yard", "k" + std::to_string(changes++));
    return unknown_frames(a) > 0 && unknown_frames(c) > 0;
  }));
  for (auto* n : {&a, &c}) {
    INFO(n->name() << n->log());
    CHECK(eventually([&] { return n->count("yard") == static_cast<std::size_t>(changes); }));
  }
  CHECK(unknown_frames(next) == 0);
  CHECK(next.log().find("version_mismatch") == std::string::npos);
}

TEST_CASE("during a rolling upgrade to the next version all nodes show the same presences") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}}),
      c({.name = "c", .seeds = {a.address()}});
  for (auto* n : {&a, &b, &c}) n->track("x", "lobby", "of " + n->name());
  auto whole = [&](node& n) { return n.list("lobby") == keys{"of a", "of b", "of c"}; };
  for (auto* n : {&a, &b, &c}) REQUIRE(eventually([&] { return whole(*n); }));
  for (auto* n : {&b, &c, &a}) {
    n->end_input();
    n->use_program(ROLLCALL_NEXT_PROGRAM);
    n->restart();
    n->track("x", "lobby", "of " + n->name());
    for (auto* each : {&a, &b, &c}) {
      INFO(each->name() << each->log());
      CHECK(eventually([&] { return whole(*each); }));
    }
  }
}

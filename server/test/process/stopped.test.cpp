// A peer stops reading while much data is sent to it: the sender's memory stays bounded, other
// peers are served, the sender can shut down, and the peer catches up when it reads again. The
// periods are short, so a few seconds are enough: after `down_period` nothing more is sent.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"

#include <algorithm>
#include <fstream>
#include <string>
#include <unistd.h>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

long resident_mb(node& n) {
  std::ifstream in{"/proc/" + std::to_string(n.process().pid()) + "/statm"};
  long all = 0, resident = 0;
  in >> all >> resident;
  return resident * ::sysconf(_SC_PAGESIZE) / (1 << 20);
}

// Number of presences that are updated in turn. Several updates of one presence within a flush
// would be sent as one.
constexpr int crowd = 64;

void gather(node& n) {
  for (int i = 0; i < crowd; ++i) n.track("crowd", "hall", "k" + std::to_string(i));
}

/// Makes `mb` MiB of updates, of 32 KiB each.
void load(node& n, int mb) {
  static int count = 0;
  const std::string large(32 * 1024, 'x');
  for (int i = 0; i < mb * 32; ++i, ++count) {
    const auto answer = n.ask(R"({"op":"update","as":"crowd","topic":"hall","key":"k)"
                              + std::to_string(count % crowd) + R"(","meta":{"n":)"
                              + std::to_string(count) + R"(,"x":")" + large + R"("}})");
    REQUIRE(answer.contains("ok"));
  }
}

} // namespace

TEST_CASE("a peer that stops reading costs little memory, and catches up when it reads again") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}}),
      c({.name = "c", .seeds = {a.address()}});
  gather(a);
  for (auto* n : {&b, &c}) REQUIRE(eventually([&] { return n->count("hall") == crowd; }));
  load(a, 8); // buffers that are allocated once are now allocated
  const auto before = resident_mb(a);
  b.suspend();
  auto most = before;
  for (int i = 0; i < 8; ++i) {
    load(a, 16);
    most = std::max(most, resident_mb(a));
  }
  WARN("128 MiB of updates with a stopped peer: " << before << " MB before, " << most
                                                  << " MB at most");
  CHECK(most - before < 64);
  a.track("amy", "lobby", "late");
  CHECK(eventually([&] { return c.presences("hall") == a.presences("hall"); })); // c is served
  b.resume();
  CHECK(eventually([&] { return b.list("lobby") == keys{"late"}; }));
  CHECK(eventually([&] { return b.presences("hall") == a.presences("hall"); }));
}

TEST_CASE("a node shuts down although a peer does not read what was sent to it") {
  // The link must still be open at the shutdown, however long the updates take.
  node a({.name = "a", .more = {"--permdown-on-shutdown", "--link-timeout", "10min"}}),
      b({.name = "b", .seeds = {a.address()}}), c({.name = "c", .seeds = {a.address()}});
  gather(a);
  for (auto* n : {&b, &c}) REQUIRE(eventually([&] { return n->count("hall") == crowd; }));
  b.suspend();
  load(a, 16);
  REQUIRE(eventually([&] { return c.presences("hall") == a.presences("hall"); })); // only b lags
  const auto start = std::chrono::steady_clock::now();
  CHECK(a.end_input() == 0);
  const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now() - start);
  WARN("the end took " << took.count() << " ms");
  CHECK(a.log().find("the shutdown of this node is not confirmed by b") != std::string::npos);
  // c reads, so it got the bye and dropped the slice at once.
  CHECK(eventually([&] { return c.count("hall") == 0 && c.replica("a").empty(); }));
  b.resume();
  CHECK(eventually([&] { return b.count("hall") == 0; }));
}

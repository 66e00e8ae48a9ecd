// Nodes whose host names cannot be looked up, since the name server never answers. Hidden, since it
// needs a network namespace of its own: see name_server.hpp.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"
#include "test/process/name_server.hpp"

using namespace rollcall::test;
using namespace std::chrono_literals;

TEST_CASE("look-ups that take minutes delay neither links nor the shutdown", "[.slow-dns]") {
  if (!own_name_server_possible()) return;
  mute_name_server dns;
  const std::vector<std::string> lost{"one.example:4000", "two.example:4000", "three.example:4000"};
  node a({.name = "a", .seeds = lost});
  auto seeds = lost;
  seeds.push_back(a.address());
  node b({.name = "b", .seeds = seeds});
  REQUIRE(eventually([&] { return dns.asked() > 0; })); // look-ups are under way
  // The nodes link by the seed that is an address.
  REQUIRE(eventually([&] { return b.replica("a") == "up" && a.replica("b") == "up"; }));
  a.track("ann", "lobby", "ann");
  REQUIRE(eventually([&] { return b.list("lobby") == keys{"ann"}; }));
  // Heartbeats arrive in time.
  CHECK(always([&] { return b.replica("a") == "up" && a.replica("b") == "up"; }, 5s));
  node c({.name = "c", .seeds = {a.address()}});
  CHECK(eventually([&] { return c.list("lobby") == keys{"ann"}; }));
  // A join is not delayed either.
  a.track("bea", "lobby", "bea");
  REQUIRE(eventually([&] { return b.count("lobby") == 2; }));
  // The shutdown does not wait for the look-ups, which would outlast the harness's patience.
  CHECK(b.end_input() == 0);
}

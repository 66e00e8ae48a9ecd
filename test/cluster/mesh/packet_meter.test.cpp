// The rate limit for hellos, pings and other control packets of a process.
#include "cluster/mesh/traffic.hpp"

#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using mesh::packet_meter;
using verdict = packet_meter::verdict;

TEST_CASE("a process may send hello_burst hellos at once, then hellos_per_second") {
  packet_meter meter;
  std::size_t ok = 0;
  for (int i = 0; i < 100; ++i)
    ok += meter.take("a", packet_kind::hello, instant{0}) == verdict::ok;
  CHECK(ok == packet_meter::hello_burst);
  ok = 0;
  for (int i = 0; i < 10'000; ++i)
    ok += meter.take("a", packet_kind::hello, instant{i}) == verdict::ok;
  CHECK(ok <= 10 * packet_meter::hellos_per_second);
  CHECK(ok + 1 >= 10 * packet_meter::hellos_per_second);
}

TEST_CASE("the rate of other packets is not rounded to whole milliseconds") {
  packet_meter meter;
  std::size_t ok = 0;
  for (int i = 0; i <= 60'000; ++i)
    ok += meter.take("a", packet_kind::ping, instant{i}) == verdict::ok;
  CHECK(ok == packet_meter::burst + 60 * packet_meter::per_second);
}

TEST_CASE("packets of one process do not use up the limit of another") {
  packet_meter meter;
  for (int i = 0; i < 1000; ++i) meter.take("flood", packet_kind::hello, instant{0});
  CHECK(meter.take("b", packet_kind::hello, instant{0}) == verdict::ok);
  CHECK(meter.take("flood", packet_kind::ping, instant{0}) == verdict::ok);
}

TEST_CASE("a process that floods is cut off, and the traffic of a busy node never is") {
  packet_meter meter;
  bool cut = false;
  for (std::size_t i = 0; i < packet_meter::patience + packet_meter::hello_burst && !cut; ++i)
    cut = meter.take("a", packet_kind::hello, instant{0}) == verdict::cut;
  CHECK(cut);
  // Ten updates, a ping and its pong a second, and a link every second.
  for (int ms = 0; ms < 600'000; ms += 100) {
    REQUIRE(meter.take("b", packet_kind::update, instant{ms}) == verdict::ok);
    if (ms % 1000 != 0) continue;
    REQUIRE(meter.take("b", packet_kind::ping, instant{ms}) == verdict::ok);
    REQUIRE(meter.take("b", packet_kind::pong, instant{ms}) == verdict::ok);
    REQUIRE(meter.take("b", packet_kind::hello, instant{ms}) == verdict::ok);
  }
}

TEST_CASE("more than most_processes processes can send their first hello") {
  packet_meter meter;
  for (std::size_t i = 0; i < 3 * packet_meter::most_processes; ++i)
    REQUIRE(meter.take(std::to_string(i), packet_kind::hello, instant{static_cast<long>(i)})
            == verdict::ok);
}

TEST_CASE("at most most_processes processes are remembered: the one heard longest ago is dropped") {
  packet_meter meter;
  const auto use_up = [&](const std::string& name) {
    while (meter.take(name, packet_kind::hello, instant{0}) == verdict::ok) {
    }
  };
  use_up("first");
  use_up("second");
  const auto hello = [&](const std::string& name, instant at) {
    return meter.take(name, packet_kind::hello, at);
  };
  for (std::size_t i = 2; i < packet_meter::most_processes; ++i)
    hello(std::to_string(i), instant{1});
  CHECK(hello("second", instant{1}) == verdict::drop);
  CHECK(hello("first", instant{0}) == verdict::drop);
  hello("one more", instant{1});
  CHECK(hello("second", instant{1}) == verdict::drop);
  CHECK(hello("first", instant{1}) == verdict::ok); // forgotten, with its earlier hellos
}

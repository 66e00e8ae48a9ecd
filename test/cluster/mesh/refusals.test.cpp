// Which nodes the mesh refuses, and with which messages.
#include "test/support/catch.hpp"
#include "test/sim/mesh/world.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

namespace {

hello::tracker lobby(std::uint32_t pool_size, millis broadcast = 1500ms) {
  return {"lobby", pool_size, broadcast, 30'000ms, 1'200'000ms};
}

} // namespace

TEST_CASE("a second node with a name that is in use is refused, and ends") {
  for (std::size_t seed : {0u, 1u}) {
    world w{9};
    auto& b = w.start("b", 0, {});
    w.start("x", 1, {0});
    REQUIRE(w.run_until([&] { return w.full_mesh(); }, 1s));
    auto& second = w.start("x", 2, {seed}); // by a peer of the first x, and by the first x
    REQUIRE(w.run_until([&] { return second.end.has_value(); }, 5s));
    CHECK(second.end->code == errc::name_in_use);
    CHECK(second.end->message.find("choose another") != std::string::npos);
    CHECK(second.machine->ended());
    w.run(60s);
    CHECK(w.full_mesh());
    CHECK(b.downs.empty());
  }
}

TEST_CASE("a new node whose clock is behind cannot take a name that is in use, either") {
  world w{10};
  w.start("b", 0, {});
  w.start("x", 1, {0});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 1s));
  auto& second = w.start("x", 2, {0}, [](options& x) { x.inc = {1, 1}; });
  CHECK(w.run_until([&] { return second.end.has_value(); }, 5s));
}

TEST_CASE("a new life replaces one whose host lost its power") {
  for (bool clock_went_back : {false, true}) {
    world w{11};
    auto& b = w.start("b", 0, {});
    auto& x = w.start("x", 1, {0});
    REQUIRE(w.run_until([&] { return w.full_mesh(); }, 1s));
    w.power_off(x);
    w.run(100ms); // no peer has noticed
    auto& again = w.start("x", 1, {0}, [&](options& o) {
      if (clock_went_back) o.inc = {1, 1};
    });
    CHECK(w.run_until([&] { return w.full_mesh(); }, 4s));
    CHECK(!again.end);
    CHECK(b.downs.size() == 1);
  }
}

TEST_CASE("a node of another cluster is refused on both sides, and dialed again") {
  world w{13};
  auto& a = w.start("a", 0, {});
  auto& b = w.start("b", 1, {0}, [](options& x) { x.cluster = "other"; });
  w.run(60s);
  CHECK(a.links.empty());
  CHECK(says(b.refusals, errc::cluster_mismatch, "give both the same cluster name"));
  CHECK(says(a.refusals, errc::cluster_mismatch, "give both the same cluster name"));
  CHECK(b.dials > 60 / 5 - 3);
  CHECK(b.refusals.size() <= 3);
}

TEST_CASE("a node that all peers reject reports each cause once until the peer has been away") {
  world w{13};
  auto& a = w.start("a", 0, {});
  auto& b = w.start("b", 1, {0});
  const auto code = GENERATE(errc::bad_tls, errc::unreachable);
  w.refusal = [&](auto&, auto&) { // as behind a load balancer
    return dial_failed{0, w.pick(2) == 0 ? "one cause" : "another cause", code, false, true};
  };
  w.run(10min);
  CHECK(b.refusals.size() == 2);
  w.kill(a);
  w.run(10s);
  w.start("a", 0, {});
  w.run(10min);
  CHECK(std::ranges::count(b.refusals, "one cause", &refused::message) == 2);
}

TEST_CASE("a node with another pool size is refused, also if its tracker starts later") {
  for (bool later : {false, true}) {
    world w{14};
    auto& a = w.start("a", 0, {});
    auto& b = w.start("b", 1, {0});
    w.start("c", 2, {0, 1});
    w.step(a, trackers_changed{{lobby(2)}});
    if (!later) w.step(b, trackers_changed{{lobby(4)}});
    REQUIRE(w.run_until([&] { return a.links.size() == (later ? 2u : 1u); }, 2s));
    if (later) w.step(b, trackers_changed{{lobby(4)}});
    w.run(30s);
    CHECK(a.links.count("b") == 0);
    CHECK(b.links.count("a") == 0);
    CHECK(b.links.count("c") == 1); // c does not run the tracker
    CHECK(says(a.refusals, errc::pool_mismatch, "use the same pool size on all nodes"));
    CHECK(says(b.refusals, errc::pool_mismatch, "use the same pool size on all nodes"));
    CHECK(a.refusals.size() <= 4);
    w.step(b, trackers_changed{{lobby(2)}});
    CHECK(w.run_until([&] { return w.full_mesh(); }, 10s));
  }
}

TEST_CASE("different periods are reported once, as a warning") {
  world w{15};
  auto& a = w.start("a", 0, {});
  auto& b = w.start("b", 1, {0});
  w.step(a, trackers_changed{{lobby(1, 1500ms)}});
  w.step(b, trackers_changed{{lobby(1, 500ms)}});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 1s));
  w.run(10s);
  REQUIRE(a.warnings.size() == 1);
  CHECK(a.warnings[0].find("broadcast 500 ms") != std::string::npos);
  CHECK(b.warnings.size() == 1);
}

TEST_CASE("a tracker that starts during the handshake is made known at once") {
  for (auto after = 0ms; after < 300ms; ++after) {
    CAPTURE(after.count());
    world w{15};
    auto& a = w.start("a", 0, {});
    auto& b = w.start("b", 1, {0});
    w.step(a, trackers_changed{{lobby(1, 1500ms)}});
    w.run(after);
    w.step(b, trackers_changed{{lobby(1, 500ms)}});
    w.run(1s);
    REQUIRE(a.warnings.size() == 1);
  }
}

TEST_CASE("a refusal without a text is reported with the description of its code") {
  world w{3};
  auto& a = w.start("a", 1, {2});
  auto& b = w.start("b", 2, {});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 2s));
  const auto link = a.links.at("b");
  const auto bytes = pack_refusal({rollcall::errc::pool_mismatch, "", {}, false});
  w.step(a, received{link, packet_kind::refusal, std::string_view{bytes}.substr(1)});
  REQUIRE(a.refusals.size() == 1);
  CHECK(a.refusals[0].message == rollcall::describe(rollcall::errc::pool_mismatch));
  CHECK(b.refusals.empty());
}

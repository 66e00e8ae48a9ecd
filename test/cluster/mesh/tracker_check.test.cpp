// A node learns for certain which of its trackers a peer does not run.
#include "test/sim/mesh/world.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

namespace {

struct nodes_without_trackers {
  explicit nodes_without_trackers(std::uint64_t seed = 1) : w(seed) { w.run(10s); }

  void start_trackers(life& node, const std::vector<std::string>& names) {
    trackers_changed event;
    for (const auto& name : names) event.trackers.push_back({name, 1, 1500ms, 30s, 20min});
    w.step(node, event);
  }
  std::vector<std::string> missing_on_b() const {
    return a.machine->contacts().front().missing_trackers;
  }

  world w;
  life& a = w.start("a", 0, {});
  life& b = w.start("b", 1, {0});
};

} // namespace

TEST_CASE_METHOD(nodes_without_trackers, "a peer confirms that it does not run a tracker") {
  start_trackers(b, {"lobby"});
  start_trackers(a, {"games", "lobby"});
  CHECK(missing_on_b().empty());
  w.run(300ms);
  CHECK(missing_on_b() == std::vector<std::string>{"games"});
  start_trackers(b, {"games", "lobby"});
  w.run(300ms);
  CHECK(missing_on_b().empty());
}

TEST_CASE_METHOD(nodes_without_trackers, "a suspended peer confirms nothing until it resumes") {
  w.pause(b);
  start_trackers(a, {"lobby"});
  w.run(2500ms);
  CHECK(missing_on_b().empty());
  w.resume(b);
  w.run(300ms);
  CHECK(missing_on_b() == std::vector<std::string>{"lobby"});
}

TEST_CASE("a tracker that a peer has started, but not announced yet, never counts as missing") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    INFO("seed " << seed);
    nodes_without_trackers x{seed};
    x.start_trackers(x.a, {"games"});
    x.w.run(1s);
    x.w.step(x.b, tick{}); // Its update has to wait for the next tick.
    x.start_trackers(x.b, {"lobby"});
    x.start_trackers(x.a, {"lobby"});
    for (int ms = 0; ms < 500; ++ms) {
      REQUIRE(x.missing_on_b().empty());
      x.w.run(1ms);
    }
  }
}

TEST_CASE_METHOD(nodes_without_trackers, "more trackers than a hello lists mislead nobody") {
  std::vector<std::string> many(max_hello_trackers + 1);
  for (std::size_t i = 0; i < many.size(); ++i) many[i] = std::to_string(i);
  start_trackers(a, many);
  start_trackers(b, {many.back()});
  w.run(1s);
  CHECK(missing_on_b().size() == max_hello_trackers);
  CHECK(b.machine->contacts().front().missing_trackers.empty());
  CHECK(b.warnings.empty());
  REQUIRE(a.warnings.size() == 1);
  CHECK(a.warnings.front().starts_with("this node announces only 256"));
  start_trackers(b, {many.front()});
  w.run(1s);
  CHECK(missing_on_b().back() == many.back());
}

TEST_CASE("a peer of another release is trusted when it does not list a tracker") {
  options own;
  own.node = "a";
  own.inc = {1, 1};
  own.release = "1.0.0";
  membership machine{own, 0s};
  machine.step(trackers_changed{{{"lobby", 1, 1500ms, 30s, 20min}}}, 0s);
  hello peer;
  peer.node = "b";
  peer.inc = {2, 2};
  peer.release = GENERATE("1.0.0", "1.1.0");
  const auto greeting = encode(peer);
  machine.step(received{1, packet_kind::hello, greeting}, 0s);
  REQUIRE(machine.links() == 1);
  CHECK(machine.unlisted_trackers(1).size() == 1);
}

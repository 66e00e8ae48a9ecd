// Configurations that work but are probably mistakes: one warning on each node concerned.
#include "test/support/catch.hpp"
#include "test/sim/mesh/world.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

namespace {

hello::tracker named(const std::string& name) { return {name, 1, 1500ms, 30'000ms, 1'200'000ms}; }

std::size_t warned(const life& x, const std::string& text) {
  return static_cast<std::size_t>(
      std::count_if(x.warnings.begin(), x.warnings.end(),
                    [&](const std::string& w) { return w.find(text) != std::string::npos; }));
}

bool shown(const life& x, const std::string& peer, const std::string& text) {
  const auto all = x.machine->peers();
  return std::any_of(all.begin(), all.end(), [&](const cluster_peer& p) {
    return p.name == peer && p.warning.find(text) != std::string::npos;
  });
}

} // namespace

TEST_CASE("two nodes whose trackers have no name in common warn once each") {
  world w{1};
  auto& a = w.start("a", 0, {});
  auto& b = w.start("b", 1, {0});
  w.step(a, trackers_changed{{named("lobby")}});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 1s));
  w.run(3s);
  CHECK(b.warnings.empty()); // its trackers may start later
  w.step(b, trackers_changed{{named("hall")}});
  w.run(50s);
  for (auto* x : {&a, &b}) CHECK(warned(*x, "use the same tracker name on all nodes") == 1);
  CHECK(shown(a, "b", "none has the same name"));
  CHECK(shown(b, "a", "none has the same name"));
}

TEST_CASE(
    "two nodes that advertise the same address warn once each, also in their lists of peers") {
  for (const bool linked : {true, false}) {
    world w{2};
    const auto same = [](options& x) { x.address = "10.0.0.50:4369"; };
    auto& c = w.start("c", 2, {});
    auto& a = w.start("a", 0, {2}, same);
    auto& b = w.start("b", 1, linked ? std::vector<std::size_t>{0, 2} : std::vector<std::size_t>{2},
                      same);
    w.run(50s);
    for (auto* x : {&a, &b}) CHECK(warned(*x, "both advertise 10.0.0.50:4369") == 1);
    CHECK(shown(a, "b", "both advertise"));
    CHECK(shown(b, "a", "both advertise"));
    CHECK(warned(c, "both advertise") == 0);
  }
}

TEST_CASE("a node that advertises a wrong address warns, and so does its peer") {
  for (const char* wrong : {"10.0.0.60:4369", "nowhere.example:4369", "10.0.0.2:4369"}) {
    INFO(wrong);
    world w{3};
    auto& a = w.start("a", 0, {});
    w.start("c", 2, {0});
    w.run(2s);
    auto& b = w.start("b", 1, {0}, [&](options& x) { x.address = wrong; });
    w.run(55s);
    CHECK(warned(b, "does not find this node at " + std::string{wrong}) == 1);
    CHECK(warned(a, "b advertises " + std::string{wrong}) == 1);
    CHECK(shown(a, "b", "does not find it"));
    CHECK(shown(b, "a", "does not find this node"));
  }
}

TEST_CASE("a warning is no longer shown once its cause is corrected") {
  world w{5};
  auto& a = w.start("a", 0, {});
  w.closed.insert(1); // a firewall
  auto& b = w.start("b", 1, {0});
  w.run(55s);
  CHECK(shown(a, "b", "does not find it"));
  CHECK(shown(b, "a", "does not find this node"));
  const auto slow = hello::tracker{"lobby", 1, 3000ms, 30'000ms, 1'200'000ms};
  w.step(a, trackers_changed{{named("lobby")}});
  w.step(b, trackers_changed{{slow}});
  w.run(1s);
  CHECK(warned(a, "other periods") == 1);
  w.closed.clear();
  w.run(3min);
  for (auto* x : {&a, &b}) {
    CHECK(warned(*x, "does not find") == 1);
    CHECK(shown(*x, x == &a ? "b" : "a", "other periods"));
  }
  w.step(b, trackers_changed{{named("lobby")}});
  w.run(1s);
  for (auto* x : {&a, &b}) CHECK(x->machine->peers().at(0).warning.empty());
}

TEST_CASE("a node that advertises a correct address causes no warnings") {
  world w{4};
  w.names["b.example"] = [](const life&) { return std::vector<std::size_t>{1}; };
  w.start("a", 0, {});
  w.start("b", 1, {0}, [](options& x) { x.address = "b.example:4369"; });
  w.start("c", 2, {0});
  w.run(5min);
  CHECK(w.full_mesh());
  for (auto* x : w.living()) CHECK(x->warnings.empty());
}

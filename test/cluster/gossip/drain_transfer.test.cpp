// A node that starts during a drain gets the drained presences from its peers.
#include "sim/deploy_runs.hpp"
#include "sim/world.hpp"
#include "test/catch.hpp"
#include "test/sample.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

namespace {

/// n0 has drained for five minutes with ada and two tabs of bob, and one of these has moved to n1.
struct drained_cluster {
  sim::world w{3, sim::settings::calm(3)};

  drained_cluster() {
    w.start_all();
    w.track(0, "t", "ada");
    w.track(0, "t", "bob", 1);
    w.track(0, "t", "bob", 2);
    w.track(2, "t", "ada"); // It is older than the drain, so it replaces nothing.
    w.run_until(100s);
    w.drain(0, 300s);
    w.run_until(101s);
    w.track(1, "t", "bob");
    w.run_until(102s);
  }
  void restart(int n, bool bye = true) {
    w.stop(n, bye);
    w.run_until(w.now() + 10ms);
    w.start(n);
  }
  bool is_ready_within(int n, instant time) {
    return w.run_until(w.now() + time, [&] { return w.is_ready(n) && w.has_drained(n); });
  }
};

} // namespace

TEST_CASE_METHOD(drained_cluster, "drained presences move and expire on a node that starts") {
  restart(0, GENERATE(true, false));
  REQUIRE(is_ready_within(0, 20ms));
  CHECK(w.presences(0, "t").size() == 4);
  w.track(0, "t", "bob");
  CHECK(w.presences(0, "t").size() == 4);
  w.untrack(0, "t", "bob");
  w.run_until(399'900ms);
  CHECK(w.presences(0, "t").size() == 3);
  w.run_until(400'100ms);
  CHECK(w.presences(0, "t").size() == 2);
}

TEST_CASE_METHOD(drained_cluster, "a moved presence is not shown although its owner sends it") {
  restart(1);
  REQUIRE(is_ready_within(1, 20ms));
  CHECK(w.presences(1, "t").size() == 3);
  CHECK(w.seen_of(1, 0) == 2);
}

TEST_CASE_METHOD(drained_cluster,
                 "a draining node that links late keeps its moved presences hidden") {
  const sim::links partition{{0, 1}, {1, 0}};
  w.cut(partition);
  restart(1);
  w.run_until(104s);
  CHECK(w.seen_of(1, 0) == 2);
  w.heal(partition);
  w.untrack(0, "t", "ada");
  w.run_until(115s);
  CHECK(w.seen_of(1, 0) == 1);
}

TEST_CASE_METHOD(drained_cluster, "drained presences outlive all nodes that saw the drain") {
  for (const int n : {0, 1, 2}) {
    restart(n);
    REQUIRE(is_ready_within(n, 20ms));
  }
  CHECK(w.presences(2, "t").size() == 2);
}

TEST_CASE_METHOD(drained_cluster, "the transfer of drained presences survives lost frames") {
  w.weather.loss = 0.2;
  for (int i = 0; i < 8; ++i) {
    restart(0);
    REQUIRE(is_ready_within(0, 30s));
    CHECK(w.machine(0).state().count_leaving() == 3);
  }
}

TEST_CASE("a node that starts in a deploy lists what its peers list") {
  for (std::uint64_t seed = 100; seed < 100 + sample_of(300); ++seed)
    CHECK_NOTHROW(sim::run_deploy(seed));
}

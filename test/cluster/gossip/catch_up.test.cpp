// How long a catch-up holds a logout.
#include "test/cluster/gossip/running_cluster.hpp"
#include "test/support/catch.hpp"

namespace catch_ups {

using namespace rollcall;
using namespace std::chrono_literals;

/// Node 0 has a hundred users and a guest. Updating them all takes several frames.
struct busy_pair : cluster::test::running_cluster {
  busy_pair(millis flush_interval, millis delay) : running_cluster{narrow(flush_interval, delay)} {
    track(0, "t", "guest");
    for (int i = 0; i < 100; ++i) join(0);
    pass(10s);
  }
  static sim::settings narrow(millis flush_interval, millis delay) {
    auto result = sim::settings::calm(2);
    result.weather = {.delay = delay, .exact = true};
    result.options.flush_interval = flush_interval;
    result.options.limits.max_frame_presences = 10;
    result.options.limits.max_outstanding_bytes = 400;
    result.links = sim::link_mode::signalled;
    result.judges_histories = true;
    return result;
  }
  void keep_updating(millis time) {
    for (const auto end = now() + time; now() < end; pass(5ms))
      update(0, "t", "k" + std::to_string(1 + updates++ % keys));
  }
  int updates = 0;
};

TEST_CASE("a logout takes at most two flush windows, although no flush fits the send window") {
  busy_pair nodes{1s, 2ms};
  nodes.keep_updating(GENERATE(3000ms, 3300ms, 3900ms));
  nodes.untrack(0, "t", "guest");
  nodes.keep_updating(2s);
  CHECK_FALSE(nodes.sees(1, "t", "guest"));
}

TEST_CASE("a drain that ends a catch-up holds a logout for 10 s, and keeps those who updated") {
  busy_pair nodes{25ms, 100ms};
  nodes.cut({{0, 1}});
  nodes.untrack(0, "t", "guest");
  nodes.keep_updating(1s);
  nodes.pass(200ms);
  nodes.heal({{0, 1}});
  nodes.drain(0, 60s);
  nodes.pass(1s);
  nodes.stop(0, /*bye=*/GENERATE(true, false));
  REQUIRE(nodes.sees(1, "t", "guest"));
  nodes.pass(10s);
  CHECK_FALSE(nodes.sees(1, "t", "guest"));
  nodes.pass(40s);
  CHECK(nodes.presences(1, "t").size() == 100);
  nodes.pass(15s);
  CHECK(nodes.presences(1, "t").empty());
}

} // namespace catch_ups

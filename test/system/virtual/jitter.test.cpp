// `cluster::jitter` must expose wrong assumptions that hold on an idle machine.
#include "rollcall/service.hpp"
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

namespace virtual_jitter {
namespace {

using namespace fixture;
using namespace rollcall;

struct busy_cluster : testing::cluster {
  busy_cluster(std::uint64_t seed, millis longest) : cluster(seed, 3, start_lobby) {
    advance(2s);
    jitter(longest);
  }

  static void start_lobby(caf::actor_system& sys, const cluster_options& options) {
    sys.spawn<tracker_impl>(tracker_options{.name = "lobby", .pool_size = 1},
                            sys.spawn<node_impl>(options));
  }
  tracker on(std::string_view node) { return *find_tracker(system(node), "lobby"); }
  void enter(std::string_view node, const std::string& key) {
    REQUIRE(on(node).async(track_lease_msg{"room", key, {}, 60'000}, nullptr));
  }
  void await(const std::function<bool()>& condition) { REQUIRE(run_until(condition)); }
  void after(millis delay, const std::function<void()>& action) {
    system("a").spawn([=](caf::event_based_actor* self) {
      compat::delayed_send(self, caf::actor{self}, delay, true);
      return caf::behavior{[=](bool) { action(); }};
    });
  }
};

bool joins_spread_at_once(busy_cluster& net) {
  net.enter("a", "ada");
  net.advance(5ms);
  return net.on("b").count("room") == 1;
}

bool joins_spread_in_causal_order(busy_cluster& net) {
  const auto on_b = net.on("b");
  const auto on_c = net.on("c");
  net.enter("a", "cause");
  net.await([&] { return on_b.count("room") == 1; });
  net.enter("b", "effect");
  net.await([&] { return on_c.count("room") != 0; });
  return !on_c.get_by_key("room", "cause").empty();
}

bool actors_wake_in_order(busy_cluster& net) {
  std::string woken;
  net.after(10ms, [&] { woken += "first"; });
  net.after(11ms, [&] { woken += "last"; });
  net.await([&] { return woken.size() == 9; });
  return woken == "firstlast";
}

bool each_join_has_its_own_diff(busy_cluster& net) {
  std::size_t joins = 0;
  std::size_t diffs = 0;
  REQUIRE(net.on("b").subscribe(on_topic("room"), {.diff = [&](auto, const diff& changes) {
                                  joins += changes.front().joins.size();
                                  ++diffs;
                                }}));
  for (int i = 0; i < 20; ++i) {
    net.enter("a", std::to_string(i));
    net.advance(1ms);
  }
  net.await([&] { return joins == 20; });
  return diffs == joins;
}

TEST_CASE("jitter finds races that seeds alone miss") {
  const auto assumption = GENERATE(&joins_spread_at_once, &joins_spread_in_causal_order,
                                   &actors_wake_in_order, &each_join_has_its_own_diff);
  const auto holds = [&](std::uint64_t seed, millis longest) {
    busy_cluster net{seed, longest};
    return assumption(net);
  };
  std::uint64_t seed = 1;
  while (holds(seed, 200ms)) REQUIRE(++seed <= 200);
  CHECK(holds(seed, 0ms));
}

TEST_CASE("an actor is late by at most the jitter, and is on time once that is off") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    busy_cluster net{seed, 50ms};
    int started = 0;
    const auto start_some = [&] {
      for (int i = 0; i < 20; ++i)
        net.system("a").spawn([&](caf::event_based_actor*) { ++started; });
    };
    start_some();
    net.advance(50ms);
    CHECK(started == 20);
    start_some();
    net.advance(0s);
    net.jitter(0s);
    net.advance(0s);
    CHECK(started == 40);
  }
}

TEST_CASE("a graceful stop is announced despite jitter") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    busy_cluster net{seed, 200ms};
    const auto on_b = net.on("b");
    net.enter("a", "ada");
    net.await([&] { return on_b.count("room") == 1; });
    net.stop("a");
    net.await([&] { return on_b.count("room") == 0; });
    CHECK(net.trace().contains(" b lobby room: -ada@a (node_left)"));
  }
}

TEST_CASE("jitter must be between 0 and 1 s") {
  busy_cluster net{1, 1s};
  CHECK_THROWS_AS(net.jitter(1001ms), std::logic_error);
  CHECK_THROWS_AS(net.jitter(-1ms), std::logic_error);
}

} // namespace
} // namespace virtual_jitter

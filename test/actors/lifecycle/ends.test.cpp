// When `cancel` or `stop` has returned, no callback runs any more, and the remaining handles are
// safe to use. Also: threads and exceptions of callbacks.
#include "test/support/fixture.hpp"

#include <atomic>
#include <fstream>
#include <future>
#include <optional>

using namespace fixture;
using rollcall::cluster_event;
using rollcall::on_all;
using rollcall::subscription;
using rollcall::tracker_event;

namespace {

/// Counts calls, and those that began or still ran after `closed` was set.
struct slow_listener {
  std::atomic<int> begun{0}, running{0}, late{0};
  std::atomic<bool> closed{false};

  void call() {
    ++running;
    ++begun;
    if (closed) ++late;
    std::this_thread::sleep_for(20ms);
    if (closed) ++late; // still running
    --running;
  }
};

} // namespace

TEST_CASE("two callbacks that cancel each other's subscriptions do not deadlock") {
  std::atomic<int> done{0};
  subscription s[2];
  std::atomic<int> ready{0};
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  for (int i = 0; i < 2; ++i) {
    auto x = t.subscribe(on_all(), {.diff = [&, i](auto, auto&) {
                           ++ready;
                           while (ready < 2) std::this_thread::sleep_for(1ms);
                           auto other = s[1 - i];
                           other.cancel();
                           ++done;
                         }});
    REQUIRE(x);
    s[i] = *x;
  }
  REQUIRE(t.track(ada, "room", "ada"));
  CHECK(eventually([&] { return done == 2; }));
  s[0].cancel();
  s[1].cancel();
}

TEST_CASE(
    "when stop or graceful_permdown has returned, no callback and no handler runs or begins") {
  for (const bool bye : {false, true}) {
    slow_listener heard, observed, handled;
    test_system system;
    auto t = system.started({}, scripted_handler({.diff = [&](auto&, auto&) { handled.call(); }}));
    auto ada = system.idle();
    REQUIRE(t.subscribe(on_all(), {.diff = [&](auto, auto&) { heard.call(); }}));
    REQUIRE(t.observe([&](const tracker_event&) { observed.call(); }));
    for (int i = 0; i < 10; ++i) REQUIRE(t.track(ada, "room", std::to_string(i)));
    REQUIRE(eventually([&] { return heard.begun > 0; }));
    const bool ended = bye ? bool(t.graceful_permdown()) : bool(t.stop());
    REQUIRE(ended);
    heard.closed = observed.closed = handled.closed = true;
    CHECK(heard.running + observed.running + handled.running == 0);
    std::this_thread::sleep_for(100ms);
    CHECK(heard.late + observed.late + handled.late == 0);
    CHECK(t.stop()); // idempotent
    CHECK(t.graceful_permdown());
  }
}

TEST_CASE("a callback may stop its tracker, and none begins after that") {
  std::atomic<int> begun{0};
  std::atomic<bool> stopped{false};
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  REQUIRE(t.subscribe(on_all(), {.diff = [&](auto, auto&) {
                        if (++begun == 1) stopped = bool(t.stop());
                      }}));
  REQUIRE(t.track(ada, "room", "ada"));
  for (int i = 0; i < 30; ++i) (void)t.track(ada, "room", std::to_string(i));
  CHECK(eventually([&] { return stopped.load(); }));
  CHECK(t.stop());
  CHECK(begun == 1);
}

TEST_CASE("a stop that times out because of a running callback says so, and can be repeated") {
  std::atomic<bool> hold{true}, runs{false};
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  REQUIRE(t.subscribe(on_all(), {.diff = [&](auto, auto&) {
                        runs = true;
                        while (hold) std::this_thread::sleep_for(1ms);
                      }}));
  REQUIRE(t.track(ada, "room", "ada"));
  REQUIRE(eventually([&] { return runs.load(); }));
  const auto x = t.with_timeout(300ms).stop();
  REQUIRE_FALSE(x);
  CHECK(code(x) == errc::timed_out);
  CHECK(rollcall::text_of(x.error()).find("callback") != std::string::npos);
  hold = false;
  CHECK(t.stop());
}

TEST_CASE("subscriptions, observers, trackers and nodes may outlive their actor system") {
  subscription s, o, n;
  rollcall::tracker t;
  rollcall::cluster_node node;
  {
    rollcall::config cfg;
    caf::actor_system system{cfg};
    auto started = rollcall::start_cluster(system, {.node_name = "a"});
    REQUIRE(started);
    node = *started;
    auto tracker = rollcall::start_tracker(system, {}, {}, node);
    REQUIRE(tracker);
    t = *tracker;
    s = *t.subscribe(on_all(), {.diff = [](auto, auto&) {}});
    o = *t.observe([](const tracker_event&) {});
    n = *node.observe([](const cluster_event&) {});
    REQUIRE(t.stop());
    REQUIRE(node.stop());
    CHECK(node.stop()); // idempotent
  }
  CHECK(code(node.peers()) == errc::shutting_down);
  CHECK(code(node.stats()) == errc::shutting_down);
  CHECK(code(node.observe([](const cluster_event&) {})) == errc::shutting_down);
  CHECK(node.stop());
  CHECK(t.stop());
  CHECK(code(t.replicas()) == errc::shutting_down);
  CHECK(t.list("room").empty());
  s.cancel();
  o.cancel();
  n.cancel();
}

TEST_CASE("a thread that has called rollcall may outlive the actor system") {
  // Such as one that reads input, or one of a pool. It may have made another actor system.
  for (const bool makes_another : {false, true}) {
    INFO("makes another: " << makes_another);
    std::promise<void> called, end;
    bool all_worked = false;
    std::thread caller;
    auto system_ended = std::async(std::launch::async, [&] {
      rollcall::config cfg;
      caf::actor_system system{cfg};
      caller = std::thread{[&] {
        rollcall::config own;
        std::optional<caf::actor_system> another;
        if (makes_another) another.emplace(own);
        const auto node = rollcall::start_cluster(system, {.node_name = "a"});
        const auto t =
            rollcall::start_tracker(system, {}, {}, node ? *node : rollcall::cluster_node{});
        all_worked = node && t && node->peers() && node->stats() && t->stats()
                     && t->subscribe(on_all(), {}) && t->observe([](const tracker_event&) {})
                     && t->stop() && node->stop();
        called.set_value();
        end.get_future().wait();
      }};
      called.get_future().wait();
    });
    CHECK(system_ended.wait_for(patience) == std::future_status::ready);
    end.set_value();
    caller.join();
    CHECK(all_worked);
  }
}

TEST_CASE("a thousand subscriptions share a few threads") {
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  std::atomic<int> heard{0};
  const auto before = threads_of_process();
  std::vector<subscription> all;
  for (int i = 0; i < 1000; ++i) {
    auto s = t.subscribe(on_all(), {.diff = [&](auto, auto&) { ++heard; }});
    REQUIRE(s);
    all.push_back(*s);
  }
  REQUIRE(t.track(ada, "room", "ada"));
  CHECK(eventually([&] { return heard == 1000; }));
  CHECK(threads_of_process() <= before + rollcall::most_callback_threads);
  REQUIRE(t.stop());
}

TEST_CASE("a callback that does not return blocks no other subscription") {
  std::atomic<bool> hold{true};
  std::atomic<int> stuck{0}, heard{0};
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  for (std::size_t i = 0; i < rollcall::most_callback_threads - 1; ++i)
    REQUIRE(t.subscribe(on_all(), {.diff = [&](auto, auto&) {
                          ++stuck;
                          while (hold) std::this_thread::sleep_for(1ms);
                        }}));
  REQUIRE(t.subscribe(on_all(), {.diff = [&](auto, auto&) { ++heard; }}));
  for (int i = 0; i < 10; ++i) REQUIRE(t.track(ada, "room", std::to_string(i)));
  CHECK(eventually([&] { return heard == 10; }));
  CHECK(eventually([&] { return stuck == int(rollcall::most_callback_threads) - 1; }));
  hold = false;
}

TEST_CASE("a null handle and an actor of another actor system have their own error codes") {
  test_system system, other;
  auto t = system.started();
  auto stranger = other.idle();
  CHECK(code(t.track(caf::actor{}, "room", "ada")) == errc::null_actor);
  CHECK(code(t.track(caf::actor_addr{}, "room", "ada")) == errc::null_actor);
  CHECK(code(t.untrack(caf::actor{})) == errc::null_actor);
  CHECK(code(t.subscribe_actor(caf::actor{}, on_all())) == errc::null_actor);
  CHECK(code(t.observe_actor(caf::actor{})) == errc::null_actor);
  CHECK(code(t.track(stranger, "room", "ada")) == errc::other_system);
  CHECK(code(t.untrack(stranger)) == errc::other_system);
  CHECK(code(t.subscribe_actor(stranger, on_all())) == errc::other_system);
  CHECK(code(t.observe_actor(stranger)) == errc::other_system);
}

TEST_CASE("no shard gets to hold a subscriber of another actor system, which may end first") {
  std::promise<void> go;
  test_system system, other;
  const auto t = system.started({}, blocks_on_info(go));
  const auto blocked = t.async(rollcall::info_msg{});
  CHECK(code(t.with_timeout(10ms).subscribe_actor(other.idle(), on_all())) == errc::other_system);
  go.set_value();
}

TEST_CASE("update accepts an empty meta that is written as {}") {
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada", {{"status", "here"}}));
  REQUIRE(t.update(ada, "room", "ada", {}));
  CHECK(t.list("room").to_vector().at(0).meta == meta{});
  REQUIRE(t.update(ada, "room", "ada", [](rollcall::meta_view) -> meta { return {{"n", 1}}; }));
  REQUIRE(t.update(ada, "room", "ada", {{"n", 2}}));
}

TEST_CASE("a presence has the same values in a diff and in a list") {
  const auto render = [](const rollcall::presence& p) {
    return to_string(p) + (p.prev_ref ? to_string(*p.prev_ref) : "");
  };
  notes told;
  test_system system;
  auto t = system.started({}, scripted_handler({.diff = [&](auto&, const rollcall::diff& d) {
                            for (const auto& x : d)
                              for (const auto& p : x.joins) told.add(render(p));
                          }}));
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada", {{"status", "here"}}));
  for (const auto p : t.list("room")) CHECK(told.get().at(0) == render(p.to_presence()));
  REQUIRE(t.update(ada, "room", "ada", {{"status", "away"}}));
  for (const auto p : t.list("room")) CHECK(told.get().at(1) == render(p.to_presence()));
}

TEST_CASE("a handler gets an event if it throws, but not if it throws in handle_event") {
  notes told;
  test_system system;
  auto t = system.started(
      {}, scripted_handler({.diff = [](auto&, auto&) { throw std::runtime_error{"ouch"}; },
                            .event =
                                [&](auto&, const tracker_event& e) {
                                  told.add(to_string(e.kind) + " " + e.text);
                                  throw std::runtime_error{"again"};
                                }}));
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  REQUIRE(t.track(ada, "room", "bob"));
  CHECK(told.count("handler_failed ouch") == 2);
  CHECK(told.get().size() == 2);
}

TEST_CASE("a tracker whose supervisor was killed reports it, and can be started again") {
  notes told;
  test_system system;
  auto t = system.started();
  REQUIRE(t.observe([&](const tracker_event& e) { told.add(to_string(e.kind)); }));
  caf::anon_send_exit(t.as_actor(), caf::exit_reason::kill);
  CHECK(eventually([&] { return told.count("tracker_failed") == 1; }));
  CHECK(t.stop());
  CHECK_FALSE(t.running());
  CHECK(eventually([&] { return bool(system.start({})); }));
}

// Parts of the actors' contract that random schedules (schedules/) reach seldom or never.
#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "test/support/fixture.hpp"
#include "test/support/open_descriptors.hpp"

#include <caf/io/middleman.hpp>

#include <filesystem>
#include <unistd.h>

using namespace fixture;

namespace {

using rollcall::cluster_options;
using rollcall::node_impl;
using rollcall::tracker_impl;
using rollcall::tracker_options;
using rollcall::test::count_open_descriptors;

/// Kills the actor, and calls `respawn` inside its monitor.
template <class Handle>
void kill_and_respawn(Handle actor, const std::function<void()>& respawn) { // NOLINT(performance-*)
  const auto done = std::make_shared<std::promise<void>>();
  auto respawned = done->get_future();
  actor->attach_functor([&respawn, done] {
    respawn();
    done->set_value();
  });
  caf::anon_send_exit(actor, caf::exit_reason::kill);
  respawned.wait();
}

} // namespace

TEST_CASE("a killed tracker or node can be spawned again inside its monitor, 1000 times") {
  const notice_kinds quiet;
  test_system system;
  auto& sys = system.get();
  // Outgoing connections use 127.0.0.1, so none of them takes this port in between.
  cluster_options options{.node_name = "a", .listen = "127.0.0.55:0"};
  auto node = sys.spawn<node_impl>(options);
  options.listen = rollcall::find_node(node)->listen();
  auto lobby = sys.spawn<tracker_impl>(tracker_options{}, node);
  const auto spawn_tracker = [&] { lobby = sys.spawn<tracker_impl>(tracker_options{}, node); };
  // The shards reply to `stats_msg` at once. A query would wait for the peers of a fixed port.
  for (int i = 0; i < 1000; ++i) {
    kill_and_respawn(lobby, spawn_tracker);
    REQUIRE(ask<rollcall::stats_reply>(sys, lobby, rollcall::stats_msg{}));
    kill_and_respawn(node, [&] {
      node = sys.spawn<node_impl>(options);
      spawn_tracker();
    });
    REQUIRE(ask<rollcall::stats_reply>(sys, lobby, rollcall::stats_msg{}));
  }
}

TEST_CASE("a killed tracker says so, and has written its journal when it is down") {
  const auto path = std::filesystem::temp_directory_path() / fmt::format("killed-{}", ::getpid());
  notes events;
  test_system system;
  const auto actor = system.get().spawn<tracker_impl>(tracker_options{.journal_file = path});
  const auto lobby = rollcall::find_tracker(actor)->with_timeout(patience);
  const auto observer = *lobby.observe([&](const auto& event) { events.add(event.text); });
  REQUIRE(lobby.track_lease("room", "ada", {}, 1h));
  CHECK(observer.active());
  caf::anon_send_exit(actor, caf::exit_reason::kill);
  CHECK(rollcall::compat::is_caf_error(exit_reason_of(actor), caf::exit_reason::kill));
  CHECK(events.count("the tracker's actor was killed: start the tracker again") == 1);
  CHECK(!observer.active());
  CHECK(code(lobby.stats()) == errc::shutting_down);
  CHECK(std::filesystem::file_size(path) > 0);
  std::filesystem::remove(path);
}

TEST_CASE("a spawned tracker exits with a node that fails, and a started one only with its actor") {
  test_system system;
  auto& sys = system.get();
  const bool spawned = GENERATE(true, false);
  const cluster_options options{.node_name = "a"};
  const rollcall::scoped_node node{spawned ? *rollcall::find_node(sys.spawn<node_impl>(options))
                                           : *rollcall::start_cluster(sys, options)};
  const auto actor = node->as_actor();
  const auto lobby = sys.spawn<tracker_impl>(tracker_options{.name = "lobby"}, actor);
  const auto started = system.started({}, {}, *node);
  auto& state = *rollcall::actors::access::state_of(*node);
  REQUIRE(eventually([&] {
    const std::lock_guard guard{state.mutex};
    caf::anon_send_exit(state.endpoint, caf::exit_reason::kill);
    return static_cast<bool>(state.fatal);
  }));
  CHECK(code_of(exit_reason_of(lobby)) == errc::endpoint_failed);
  if (spawned) CHECK(code_of(exit_reason_of(actor)) == errc::endpoint_failed);
  CHECK(started.running() == !spawned);
}

TEST_CASE("the errors of a node's start and end give one piece of advice") {
  const notice_kinds quiet;
  test_system system;
  auto& sys = system.get();
  const auto node = sys.spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto lobby = sys.spawn<tracker_impl>(tracker_options{}, node);
  REQUIRE(rollcall::find_tracker(lobby)->stats());
  CHECK(rollcall::render(exit_reason_of(sys.spawn<node_impl>(cluster_options{.node_name = "b"})))
        == "cluster_exists: " + std::string{describe(errc::cluster_exists)});
  const bool killed = GENERATE(true, false);
  caf::anon_send_exit(node, killed ? caf::exit_reason::kill : caf::exit_reason::user_shutdown);
  CHECK(rollcall::render(exit_reason_of(lobby))
        == (killed ? "endpoint_failed: the node was killed: start it again"
                   : "shutting_down: the node has been stopped: start it again"));
}

TEST_CASE("an actor system may end while its node and tracker are still starting") {
  for (int i = 0; i < 50; ++i) {
    std::atomic<int> down{0};
    {
      test_system system;
      const auto node = system.get().spawn<node_impl>(cluster_options{.node_name = "a"});
      node->attach_functor([&] { ++down; });
      system.get().spawn<tracker_impl>(tracker_options{}, node)->attach_functor([&] { ++down; });
    }
    REQUIRE(down == 2);
  }
}

TEST_CASE("a node that starts and stops while the network thread is busy leaks no descriptor") {
  test_system system;
  const auto before = count_open_descriptors();
  std::promise<void> stopped;
  system.get().middleman().backend().post([done = stopped.get_future().share()] { done.wait(); });
  REQUIRE(rollcall::start_cluster(system.get(), {.node_name = "a"})->stop());
  stopped.set_value();
  CHECK(eventually([&] { return count_open_descriptors() <= before; }));
}

TEST_CASE("a goodbye arrives although the network thread is busy for two seconds") {
  test_system first;
  test_system second;
  const rollcall::scoped_node a{*rollcall::start_cluster(first.get(), {.node_name = "a"})};
  const rollcall::scoped_node b{
      *rollcall::start_cluster(second.get(), {.node_name = "b", .seeds = {a->listen()}})};
  const auto here = first.started({}, {}, *a);
  const auto there = second.started({}, {}, *b);
  REQUIRE(there.track_lease("room", "ada", {}, 1h));
  REQUIRE(eventually([&] { return here.count("room") == 1; }));
  const auto busy = std::make_shared<std::promise<void>>();
  auto is_busy = busy->get_future();
  second.get().middleman().backend().post([busy] {
    busy->set_value();
    std::this_thread::sleep_for(2s);
  });
  is_busy.wait();
  REQUIRE(there.graceful_permdown());
  REQUIRE(b->stop());
  // Without a goodbye, the presence would only be hidden.
  CHECK(eventually([&] { return here.dirty_list("room").empty(); }));
}

TEST_CASE("an actor learns of readiness and of its node's events by messages") {
  test_system first;
  test_system second;
  const auto a = first.get().spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto there = first.get().spawn<tracker_impl>(tracker_options{.pool_size = 3}, a);
  REQUIRE(rollcall::find_tracker(there)->with_timeout(patience).track_lease("room", "ada", {}, 1h));
  auto& sys = second.get();
  cluster_options options{.node_name = "b", .seeds = {rollcall::find_node(a)->listen()}};
  SECTION("a node that joins") {
    const auto b = sys.spawn<node_impl>(options);
    const auto here = sys.spawn<tracker_impl>(tracker_options{.pool_size = 3}, b);
    REQUIRE(tell(sys, here, rollcall::ready_msg{}) == errc::none);
    CHECK(rollcall::find_tracker(here)->count("room") == 1);
    CHECK(ask<rollcall::reader_reply>(sys, b, rollcall::find_reader_msg{"a", "tracker"}));

    const caf::scoped_actor self{sys};
    rollcall::compat::send(self, b, rollcall::observe_msg{});
    const auto gets = [&](rollcall::cluster_event_kind kind) {
      bool found = false;
      for (bool late = false; !found && !late;)
        self->receive([&](const rollcall::node_event_msg& x) { found = x.event.kind == kind; },
                      caf::after(patience) >> [&] { late = true; });
      return found;
    };
    CHECK(gets(rollcall::cluster_event_kind::peer_up));
    caf::anon_send_exit(a, caf::exit_reason::user_shutdown);
    CHECK(gets(rollcall::cluster_event_kind::peer_down));
  }
  SECTION("a node that is rejected") {
    options.cluster_name = "another";
    const auto here = sys.spawn<tracker_impl>(tracker_options{}, sys.spawn<node_impl>(options));
    CHECK(tell(sys, here, rollcall::ready_msg{100}) == errc::timed_out);
    auto waiting = rollcall::find_tracker(here)->async(rollcall::ready_msg{});
    caf::anon_send_exit(here, caf::exit_reason::kill);
    CHECK(code(waiting.get()) == errc::shutting_down);
  }
}

TEST_CASE("requests before a stop_msg take effect, and those after it are rejected") {
  test_system system;
  std::promise<void> go;
  const auto lobby = system.started({}, blocks_on_info(go));
  auto blocked = lobby.async(rollcall::info_msg{});
  auto before = lobby.async(rollcall::track_lease_msg{"room", "ada", {}, 60'000});
  auto stopped = lobby.async(rollcall::stop_msg{});
  auto after = lobby.async(rollcall::track_lease_msg{"room", "bob", {}, 60'000});
  go.set_value();
  CHECK(before.get());
  CHECK(stopped.get());
  CHECK(code(after.get()) == errc::shutting_down);
}

TEST_CASE("short leases beside a long one leave no timers behind") {
  test_system system;
  const auto lobby = system.started();
  REQUIRE(lobby.track_lease("room", "long", {}, 24h));
  const auto shard = lobby.shard(0);
  // Each timer in CAF's clock holds references to its actor.
  const auto references = [&] { return shard->ctrl()->strong_refs.load(); };
  const auto before = references();
  for (int i = 0; i < 10; ++i) {
    REQUIRE(lobby.track_lease("room", "short", {}, 100ms));
    REQUIRE(eventually([&] { return lobby.count("room") == 1; }));
  }
  CHECK(eventually([&] { return references() < before + 5; }));
}

TEST_CASE("an ID that two actors have chosen is cancelled only by each of them") {
  test_system system;
  const auto lobby = system.started({.pool_size = 8});
  const caf::scoped_actor ada{system.get()};
  const caf::scoped_actor bob{system.get()};
  const auto subscribe = [&](const caf::scoped_actor& who, const char* topic) {
    return code(lobby
                    .async(rollcall::subscribe_msg{caf::actor_cast<caf::strong_actor_ptr>(who),
                                                   rollcall::selection::topic, topic, 7})
                    .get());
  };
  REQUIRE(subscribe(ada, "room") == errc::none);
  REQUIRE(subscribe(bob, "hall") == errc::none);
  CHECK(subscribe(bob, "hall") == errc::bad_option);
  CHECK(code(lobby.unsubscribe(7)) == errc::bad_option);
  CHECK(tell(system.get(), lobby.as_actor(), rollcall::unsubscribe_msg{7}) == errc::none);
  CHECK(lobby.stats()->subscriptions == 2);
  rollcall::compat::send(ada, lobby.shard_for("room"), rollcall::unsubscribe_msg{7});
  CHECK(lobby.stats()->subscriptions == 1);
  CHECK(lobby.unsubscribe(7));
  CHECK(lobby.stats()->subscriptions == 0);
}

TEST_CASE("a stop by another process is logged") {
  const notice_kinds logged;
  test_system server;
  test_system client;
  const auto lobby = server.get().spawn<tracker_impl>(tracker_options{});
  const auto port = server.get().middleman().publish(lobby, 0, "127.0.0.1");
  const auto far =
      client.get().middleman().remote_actor<rollcall::tracker_actor>("127.0.0.1", *port);
  CHECK(tell(client.get(), *far, rollcall::stop_msg{}) == errc::none);
  CHECK(eventually([&] { return logged.count("stopped_remotely") == 1; }));
}

TEST_CASE("a second tracker that rollcall.name has renamed is told why its name is taken") {
  rollcall::config cfg;
  cfg.set("rollcall.name", "lobby");
  caf::actor_system sys{cfg};
  sys.spawn<tracker_impl>(*rollcall::read_tracker_options(cfg, {.name = "first"}));
  const auto second = sys.spawn<tracker_impl>(*rollcall::read_tracker_options(cfg, {.name = "b"}));
  CHECK(rollcall::render(exit_reason_of(second)).contains("rollcall.name"));
}

#if ROLLCALL_CAF_0
TEST_CASE("a name that the registry of CAF 0.17 cannot hold is logged") {
  const notice_kinds logged;
  test_system system;
  system.get().spawn<tracker_impl>(tracker_options{.name = "conference_rooms"});
  CHECK(eventually([&] { return logged.count("not_registered") == 1; }));
}

namespace {

template <std::size_t Count>
struct optional_ints {
  std::array<std::optional<int>, Count> fields{};
};
template <class Inspector, std::size_t Count>
auto inspect(Inspector& f, optional_ints<Count>& x) {
  return std::apply(f, x.fields);
}

} // namespace

TEST_CASE("on CAF 0.17, a type may gain fields at its end") {
  const auto three = meta::from(optional_ints<3>{{80, 443, std::nullopt}});
  CHECK(three.view().as<optional_ints<3>>());
  CHECK(three.view().as<optional_ints<2>>().value().fields[1].value() == 443);
  CHECK_FALSE(three.view().as<optional_ints<4>>().value().fields[3].has_value());
}
#endif

TEST_CASE("handlers get would_deadlock even if they wait on all of rollcall's threads") {
  notes results;
  test_system system;
  const std::size_t shards = std::max(4U, std::thread::hardware_concurrency());
  const auto wait_for_stats = [&](const rollcall::handler_context& context, const auto&) {
    if (results.get().empty())
      results.add(to_string(code(context.tracker->async(rollcall::stats_msg{}).get())));
  };
  const auto lobby =
      system.started({.pool_size = shards}, scripted_handler({.info = wait_for_stats}));
  REQUIRE(lobby.async(rollcall::info_msg{}).get());
  CHECK(results.count("would_deadlock") >= 1);
}

TEST_CASE("an unsubscribe that names only another actor's ID is logged") {
  const notice_kinds logged;
  test_system system;
  const auto lobby = system.started();
  const caf::scoped_actor worker{system.get()};
  rollcall::compat::send(worker, lobby.as_actor(), rollcall::subscribe_msg{.id = 7});
  CHECK(tell(system.get(), lobby.as_actor(), rollcall::unsubscribe_msg{7}) == errc::none);
  CHECK(lobby.stats()->subscriptions == 1);
  CHECK(eventually([&] { return logged.count("unsubscribe_ignored") == 1; }));
}

TEST_CASE("a tracker whose handler returns ignore does not end its linked parent") {
  test_system system;
  const caf::scoped_actor parent{system.get()};
  const auto ignore = [](const auto& /*context*/) { return rollcall::init_result::ignore(); };
  const auto lobby = parent->spawn<tracker_impl, caf::linked>(scripted_handler({.init = ignore}),
                                                              tracker_options{});
  parent->receive([](const caf::exit_msg& exit) { CHECK_FALSE(exit.reason); });
}

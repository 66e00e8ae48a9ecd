// Trackers and nodes that are spawned like any actor.
#include "actors/messages/access.hpp"
#include "actors/messages/start_gate.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/tracker_state.hpp"
#include "test/support/fixture.hpp"

#include <caf/actor_registry.hpp>

#include <atomic>
#include <future>

using namespace fixture;

namespace {

using rollcall::cluster_options;
using rollcall::node_impl;
using rollcall::tracker_impl;
using rollcall::tracker_options;

caf::strong_actor_ptr registered_lobby(caf::actor_system& system) {
#if ROLLCALL_CAF_0
  return system.registry().get(caf::atom("lobby"));
#else
  return system.registry().get("lobby");
#endif
}

/// A handler whose `init` waits until the test lets it return.
rollcall::handler_factory slow_start(const std::shared_future<void>& go,
                                     const rollcall::init_result& result) {
  return scripted_handler({.init = [go, result](const rollcall::handler_context&) {
    go.wait();
    return result;
  }});
}

/// A node that watches who leaves "room", and why. It never declares a peer down during a test.
struct witness {
  witness()
      : node(*rollcall::start_cluster(system.get(), {.node_name = "witness"})),
        lobby(system.started(options(), scripted_handler({.diff = note_leaves()}), *node)) {}

  static tracker_options options() {
    tracker_options result{.name = "lobby"};
    result.down_period = result.link_grace = 10min;
    return result;
  }
  decltype(script::diff) note_leaves() {
    return [this](const rollcall::handler_context&, const rollcall::diff& changes) {
      for (const auto& left : changes.front().leaves)
        leaves.add(std::string{to_string(left.reason)});
    };
  }
  cluster_options peer() const { return {.node_name = "peer", .seeds = {node->listen()}}; }
  bool sees_graceful_shutdown() const {
    return eventually([&] { return leaves.count("node_left") == 1; });
  }

  notes leaves;
  test_system system;
  rollcall::scoped_node node;
  rollcall::tracker lobby;
};

const rollcall::track_lease_msg device{"room", "device", {}, 3'600'000};

} // namespace

TEST_CASE("a spawned tracker answers requests from before its start afterwards, in order") {
  test_system system;
  std::promise<void> go;
  const auto lobby = system.get().spawn<tracker_impl>(
      slow_start(go.get_future().share(), rollcall::init_result::ok()),
      tracker_options{.name = "lobby", .pool_size = 4});
  CHECK(registered_lobby(system.get()) == caf::actor_cast<caf::strong_actor_ptr>(lobby));
  const auto early = rollcall::find_tracker(lobby)->with_timeout(rollcall::millis{patience});
  CHECK(early.count("room") == 0);

  const caf::scoped_actor ada{system.get()};
  auto tracked = rollcall::send_request(
      ada, lobby, rollcall::track_msg{ada->address(), "room", "ada"}, patience);
  auto counted = rollcall::send_request(ada, early, rollcall::count_msg{"room"}, patience);
  auto leased = early.async(device);
  go.set_value();

  const auto unexpected = [](const caf::error& why) { FAIL(rollcall::render(why)); };
  // NOLINTBEGIN(performance-move-const-arg): CAF 1.x requires the move
  std::move(tracked).receive([](const rollcall::track_reply&) {}, unexpected);
  std::move(counted).receive([](const rollcall::count_reply& reply) { CHECK(reply.count >= 1); },
                             unexpected);
  // NOLINTEND(performance-move-const-arg)
  CHECK(leased.get());
  CHECK(keys(early.list("room")) == "ada device");
  CHECK(early.stop());
  CHECK(registered_lobby(system.get()) == nullptr);
}

TEST_CASE("a failed start is the exit reason of a spawned tracker, and answers its requests") {
  test_system system;
  auto& sys = system.get();
  const auto fails_with = [&](const rollcall::tracker_actor& lobby, errc expected) {
    CHECK(code(ask<rollcall::count_reply>(sys, lobby, rollcall::count_msg{"room"})) == expected);
    CHECK(code_of(exit_reason_of(lobby)) == expected);
    CHECK(code(rollcall::find_tracker(lobby)) == expected);
  };
  SECTION("an invalid option") {
    fails_with(sys.spawn<tracker_impl>(tracker_options{.pool_size = 0}), errc::bad_option);
  }
  SECTION("a name that is in use") {
    const auto first = system.started({.name = "lobby"});
    fails_with(sys.spawn<tracker_impl>(tracker_options{.name = "lobby"}), errc::tracker_exists);
    CHECK(registered_lobby(sys) == caf::actor_cast<caf::strong_actor_ptr>(first.as_actor()));
  }
  SECTION("a handler that refuses to start") {
    std::promise<void> go;
    const auto lobby = sys.spawn<tracker_impl>(
        slow_start(go.get_future().share(), rollcall::init_result::ignore()), tracker_options{});
    auto early = rollcall::find_tracker(lobby)->async(device);
    go.set_value();
    CHECK(code(early.get()) == errc::ignored);
    CHECK_FALSE(exit_reason_of(lobby));
    CHECK(code(ask<rollcall::count_reply>(sys, lobby, rollcall::count_msg{"room"}))
          == errc::ignored);
    CHECK(code(rollcall::find_tracker(lobby)) == errc::ignored);
  }
  SECTION("a node that cannot listen") {
    const witness other;
    const auto node =
        sys.spawn<node_impl>(cluster_options{.node_name = "a", .listen = other.node->listen()});
    fails_with(sys.spawn<tracker_impl>(tracker_options{}, node), errc::cannot_listen);
    CHECK(code_of(exit_reason_of(node)) == errc::cannot_listen);
    CHECK(code(rollcall::find_node(node)) == errc::cannot_listen);
  }
  SECTION("a node with an invalid option") {
    const auto node = sys.spawn<node_impl>(cluster_options{});
    fails_with(sys.spawn<tracker_impl>(tracker_options{}, node), errc::bad_option);
  }
}

TEST_CASE("a failed start of a spawned actor is logged once") {
  notes logged;
  rollcall::send_notices_to([&](const rollcall::notice& notice) {
    logged.add(notice.what + " " + to_string(notice.code) + " " + notice.tracker);
  });
  test_system system;
  auto& sys = system.get();
  const auto node = sys.spawn<node_impl>(cluster_options{.node_name = "a", .listen = "nonsense"});
  CHECK(exit_reason_of(sys.spawn<tracker_impl>(tracker_options{.name = "first"}, node)));
  CHECK(eventually([&] { return !logged.get().empty(); }));
  sys.spawn<tracker_impl>(tracker_options{.name = "second", .pool_size = 0});
  CHECK(eventually([&] { return logged.get().size() >= 2; }));
  rollcall::send_notices_to(nullptr);
  CHECK(logged.get()
        == std::vector<std::string>{"start_failed bad_address ", "start_failed bad_option second"});
}

TEST_CASE("an exit message or a link stops a tracker gracefully") {
  witness other;
  test_system system;
  auto& sys = system.get();
  const auto node = sys.spawn<node_impl>(other.peer());
  const auto appears = [&](const rollcall::tracker_actor& lobby) {
    REQUIRE(ask<rollcall::lease_reply>(sys, lobby, device));
    REQUIRE(eventually([&] { return other.lobby.count("room") == 1; }));
  };
  const auto shutdown = caf::exit_reason::user_shutdown;
  SECTION("a tracker of start_tracker") {
    const auto lobby = system.started(witness::options(), {}, *rollcall::find_node(node));
    const auto actor = lobby.as_actor();
    appears(actor);
    caf::anon_send_exit(actor, shutdown);
    CHECK(rollcall::compat::is_caf_error(exit_reason_of(actor), shutdown));
    CHECK(code(lobby.stats()) == errc::shutting_down);
  }
  SECTION("a tracker that is linked to the actor that spawned it") {
    std::promise<rollcall::tracker_actor> spawned;
    const auto parent = sys.spawn([&](caf::event_based_actor* self) -> caf::behavior {
      spawned.set_value(self->spawn<tracker_impl, caf::linked>(witness::options(), node));
      return {[](std::int32_t) {}};
    });
    const auto lobby = spawned.get_future().get();
    appears(lobby);
    caf::anon_send_exit(parent, shutdown);
    CHECK(rollcall::compat::is_caf_error(exit_reason_of(lobby), shutdown));
  }
  SECTION("a tracker whose node gets the exit message") {
    const auto lobby = sys.spawn<tracker_impl>(witness::options(), node);
    appears(lobby);
    caf::anon_send_exit(node, shutdown);
    CHECK(rollcall::compat::is_caf_error(exit_reason_of(node), shutdown));
    CHECK(code_of(exit_reason_of(lobby)) == errc::shutting_down);
  }
  CHECK(other.sees_graceful_shutdown());
}

TEST_CASE("a spawned tracker and node stop gracefully when the program's own actors have exited") {
  witness other;
  std::atomic<bool> ran_to_the_end{false};
  {
    test_system system;
    auto& sys = system.get();
    const auto node = sys.spawn<node_impl>(other.peer());
    const auto lobby = sys.spawn<tracker_impl>(witness::options(), node);
    REQUIRE(ask<rollcall::lease_reply>(sys, lobby, device));
    REQUIRE(eventually([&] { return other.lobby.count("room") == 1; }));
    // A program without actors keeps its tracker while it holds the handle and does not wait.
    std::this_thread::sleep_for(300ms);
    REQUIRE(ask<rollcall::count_reply>(sys, lobby, rollcall::count_msg{"room"}));
    // So does a program that waits for its last actor, which holds no handle.
    sys.spawn([&ran_to_the_end](caf::blocking_actor* self) {
      std::this_thread::sleep_for(300ms);
      ran_to_the_end = static_cast<bool>(rollcall::find_tracker(self->system(), "lobby"));
    });
  }
  CHECK(ran_to_the_end);
  CHECK(other.sees_graceful_shutdown());
}

TEST_CASE("a tracker that stops with the program waits for its callbacks") {
  const auto finished = std::make_shared<std::atomic<bool>>(false);
  {
    test_system system;
    const auto lobby = system.get().spawn<tracker_impl>(tracker_options{});
    REQUIRE(rollcall::find_tracker(lobby)->async(device, [finished](const auto& /*reply*/) {
      std::this_thread::sleep_for(500ms);
      *finished = true;
    }));
  }
  CHECK(*finished);
}

TEST_CASE("a tracker or node that a message stops exits after its running callback") {
  test_system system;
  auto& sys = system.get();
  const auto node = sys.spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto lobby = sys.spawn<tracker_impl>(tracker_options{}, node);
  std::atomic<bool> began{false};
  std::atomic<bool> finished{false};
  const auto slow = [&](const auto& /*argument*/) {
    if (began.exchange(true)) return;
    std::this_thread::sleep_for(300ms);
    finished = true;
  };
  SECTION("the callback of a tracker") {
    REQUIRE(rollcall::find_tracker(lobby)->async(device, slow));
    REQUIRE(eventually([&] { return began.load(); }));
    SECTION("that its node stops") {
      caf::anon_send_exit(node, caf::exit_reason::user_shutdown);
      CHECK(exit_reason_of(node));
    }
    SECTION("that gets stop_msg") {
      CHECK(tell(sys, lobby, rollcall::stop_msg{}) == errc::none);
      CHECK(!exit_reason_of(lobby));
    }
  }
  SECTION("the observer of a node") {
    REQUIRE(rollcall::find_node(node)->observe(slow));
    rollcall::actors::access::state_of(*rollcall::find_node(node))->warn("an event");
    REQUIRE(eventually([&] { return began.load(); }));
    caf::anon_send_exit(node, caf::exit_reason::user_shutdown);
    CHECK(exit_reason_of(node));
  }
  CHECK(finished);
  CHECK(eventually([&] { return finished.load(); }));
}

TEST_CASE("a stray error or an unknown message ends no tracker, shard or node") {
  notice_kinds logged;
  notes infos;
  test_system system;
  auto& sys = system.get();
  const auto node = sys.spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto lobby = sys.spawn<tracker_impl>(
      scripted_handler({.info =
                            [&](const rollcall::handler_context&, const rollcall::info& info) {
                              if (info.message().match_elements<caf::error>()) infos.add("error");
                            }}),
      tracker_options{}, node);
  REQUIRE(ask<rollcall::lease_reply>(sys, lobby, device));
  const auto shard = rollcall::find_tracker(lobby)->shard(0);
  for (const auto& actor : {caf::actor_cast<caf::actor>(node), caf::actor_cast<caf::actor>(lobby),
                            caf::actor_cast<caf::actor>(shard)}) {
    rollcall::compat::anon_send(actor, caf::make_error(caf::sec::runtime_error));
    rollcall::compat::anon_send(actor, std::int32_t{1});
  }
  CHECK(ask<rollcall::reader_reply>(sys, node,
                                    rollcall::find_reader_msg{"a", tracker_options{}.name}));
  CHECK(ask<rollcall::count_reply>(sys, lobby, rollcall::count_msg{"room"}));
  CHECK(ask<rollcall::count_reply>(sys, shard, rollcall::count_msg{"room"}));
  CHECK(infos.count("error") == 1);
  CHECK(eventually([&] { return logged.count("message_lost") == 2; }));
}

TEST_CASE("a tracker whose start hangs refuses operations beyond a limit, and keeps the others") {
  constexpr auto limit = rollcall::actors::start_gate::max_held;
  test_system system;
  auto& sys = system.get();
  std::promise<void> go;
  const auto lobby = sys.spawn<tracker_impl>(
      slow_start(go.get_future().share(), rollcall::init_result::ok()), tracker_options{});
  const auto early = rollcall::find_tracker(lobby)->with_timeout(rollcall::millis{patience});
  // Waiters of the test take the place of most operations, because they are cheaper.
  std::atomic<std::size_t> released{0};
  auto& gate = *rollcall::actors::access::state_of(early)->start();
  std::size_t added = 0;
  auto first = early.async(device);
  for (bool full = false; !full; ++added)
    gate.hold([&](const caf::error& failure) {
      if (failure)
        full = true;
      else
        ++released;
    });
  CHECK(added == limit); // The last one was refused, since `first` is waiting, too.
  CHECK(code(ask<rollcall::count_reply>(sys, lobby, rollcall::count_msg{"room"}))
        == errc::limit_reached);
  CHECK(code(early.stats()) == errc::limit_reached);
  go.set_value();
  CHECK(first.get());
  CHECK(eventually([&] { return released == added - 1; }));
  CHECK(early.stats()->presences == 1);
}

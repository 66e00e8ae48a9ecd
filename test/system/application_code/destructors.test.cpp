// The destructor of an application's actor may block, so it must not run in a shard or a link.
#include "cluster/runtime/caf_system.hpp"
#include "rollcall/testing.hpp"
#include "test/system/application_code/scene.hpp"

namespace application_code {
namespace {

/// A class-based actor, whose members live until its last handle is dropped.
class session : public caf::event_based_actor {
public:
  using work = std::function<void(caf::event_based_actor*)>;

  session(caf::actor_config& cfg, work last_words, std::shared_ptr<void> state)
      : event_based_actor(cfg), last_words_(std::move(last_words)), state_(std::move(state)) {}

  caf::behavior make_behavior() override {
    return {[this](const std::string& /*quit*/) {
              std::exchange(last_words_, nullptr)(this);
              quit();
            },
            [](const diff_msg& /*changes*/) {}, [](const state_msg& /*all*/) {}};
  }

private:
  work last_words_;
  std::shared_ptr<void> state_;
};

/// Blocks the thread that runs the trap, until it is destroyed.
class blockade {
public:
  blockade() {
    trap::arm([open = open_.get_future().share()] { return open.wait(), true; });
  }
  ~blockade() { open_.set_value(); }
  blockade(const blockade&) = delete;
  blockade& operator=(const blockade&) = delete;

private:
  std::promise<void> open_;
};

/// The session sends its last words while their receiver is blocked, and then quits. So those
/// words have the last reference to it. The bystanders are judged while its destructor blocks.
void check_farewell(const std::function<void(scene&)>& block,
                    const std::function<void(scene&, caf::event_based_actor*)>& last_words) {
  const auto progress = std::make_shared<notes>();
  scene at;
  at.a.lobby = at.a.lobby.with_timeout(20s);
  std::promise<void> judged;
  auto state = at_destruction([progress, wait = judged.get_future().share()] {
    progress->add("began");
    progress->add(wait.wait_for(10s) == std::future_status::ready ? "ended" : "was waited for");
  });
  auto actor = at.a.system.spawn<session>(
      [&](caf::event_based_actor* self) { last_words(at, self); }, std::move(state));
  REQUIRE(at.a.lobby.track(actor, "room", "session"));
  const auto address = actor.address();
  {
    const blockade until_the_session_is_gone;
    block(at);
    REQUIRE(eventually([] { return trap::runs > 0; }));
    compat::anon_send(actor, std::string{"quit"});
    wait_for_exit(actor);
    actor = nullptr;
    std::this_thread::sleep_for(20ms); // The worker drops its reference after the exit.
    REQUIRE(progress->get().empty());
  }
  REQUIRE(eventually([&] { return progress->count("began") == 1; }));
  at.judge();
  judged.set_value();
  REQUIRE(eventually([&] { return progress->get().size() == 2; }));
  CHECK(progress->get().back() == "ended");
}

void block_shard(scene& at) {
  compat::anon_send(at.a.lobby.shard_for("room"),
                    dispatch_msg{"room", caf::make_message(reading{reading::bad_to_write})});
}

template <class Message>
auto send_to_tracker(std::function<Message(caf::event_based_actor*)> make) {
  return [make](scene& at, caf::event_based_actor* self) {
    compat::send(self, caf::actor_cast<caf::actor>(at.a.lobby.as_actor()), make(self));
  };
}

TEST_CASE("an actor whose last reference is its request is not destroyed in the shard") {
  using self_ptr = caf::event_based_actor*;
  const auto check = [](const char* name, auto make) {
    INFO(name);
    check_farewell(block_shard, send_to_tracker<decltype(make(self_ptr{}))>(make));
  };
  const auto value = caf::make_message(reading{});
  check("track", [](self_ptr self) { return track_msg{self->address(), "room", "late"}; });
  check("update", [](self_ptr self) { return update_msg{self->address(), "room", "session", {}}; });
  check("untrack", [](self_ptr self) { return untrack_msg{self->address(), "room", "session"}; });
  check("untrack everywhere", [](self_ptr self) { return untrack_actor_msg{self->address()}; });
  check("list", [](self_ptr) { return list_msg{"room"}; });
  check("stats", [](self_ptr) { return stats_msg{}; });
  check("sync", [](self_ptr) { return sync_msg{}; });
  check("subscribe", [](self_ptr) { return subscribe_msg{nullptr, selection::topic, "room"}; });
  check("dispatch", [&](self_ptr) { return dispatch_msg{"room", value}; });
  check("ask", [&](self_ptr) { return ask_msg{"room", "target", value}; });
  check("ask_all", [&](self_ptr) { return ask_all_msg{"room", value}; });
}

TEST_CASE("an actor whose last reference is in a dispatched value is not destroyed in the shard") {
  const bool is_local = GENERATE(true, false);
  check_farewell(block_shard, [is_local](scene& at, caf::event_based_actor* self) {
    auto content = caf::make_message(caf::actor{self});
    std::string empty = "hall";
    while (at.a.lobby.shard_of(empty) != at.a.lobby.shard_of("room")) empty += 'l';
    compat::anon_send(at.a.lobby.as_actor(), dispatch_msg{empty, std::move(content), is_local});
  });
}

TEST_CASE("an actor whose last reference is in a rejected value is not destroyed in the shard") {
  const auto check = [](auto make) {
    check_farewell(block_shard, [make](scene& at, caf::event_based_actor* self) {
      compat::anon_send(caf::actor_cast<caf::actor>(at.a.lobby.shard_for("room")),
                        make(caf::make_message(caf::actor{self})));
    });
  };
  check([](const caf::message& value) { return dispatch_msg{"", value}; });
  check([](const caf::message& value) { return dispatch_key_msg{"room", "", value}; });
  check([](const caf::message& value) { return ask_msg{"room", "", value}; });
  check([](const caf::message& value) { return ask_any_msg{"", value}; });
}

struct one_worker : scene_config {
  one_worker() { set(compat::config_key("scheduler.max-threads"), 1); }
};

void dispatch_parcel(const tracker& lobby, std::function<void()> destructor) {
  auto content = caf::make_message(parcel{at_destruction(std::move(destructor))});
  compat::anon_send(lobby.as_actor(), dispatch_msg{"room", std::move(content), true});
}

/// Requires a `blockade`, and a system with `one_worker`, which has four such threads.
void block_destructor_threads(const tracker& lobby) {
  REQUIRE(lobby.stats()); // It waits until the shard exists.
  for (int i = 1; i <= 4; ++i) {
    dispatch_parcel(lobby, trap::run);
    REQUIRE(eventually([i] { return trap::runs == i; }));
  }
}

TEST_CASE("values do not pile up while earlier destructors block") {
  constexpr int values = 5000;
  const auto destroyed = std::make_shared<std::atomic<int>>(0);
  one_worker settings;
  caf::actor_system system{settings};
  const auto lobby = *find_tracker(system.spawn<tracker_impl>(patient(1)));
  const blockade of_the_destructors;
  block_destructor_threads(lobby);
  for (int i = 0; i < values; ++i) dispatch_parcel(lobby, [destroyed] { ++*destroyed; });
  CHECK(eventually([&] { return *destroyed >= values - 1024; }));
}

/// Spawns a session that sends a request and quits. Requires that the receiver is blocked.
template <class Message>
void leave_request(caf::actor_system& system, const caf::actor& receiver, Message request,
                   std::function<void()> destructor) {
  const auto actor = system.spawn<session>(
      [=](caf::event_based_actor* self) { compat::send(self, receiver, request); },
      at_destruction(std::move(destructor)));
  compat::anon_send(actor, std::string{"quit"});
  wait_for_exit(actor);
  // Only this handle and the request are left.
  const auto& count = caf::actor_cast<caf::actor_control_block*>(actor)->strong_refs;
  while (count > 2) std::this_thread::yield();
  REQUIRE(count == 2);
}

void leave_to_shard(caf::actor_system& system, const caf::actor& shard,
                    std::function<void()> destructor) {
  leave_request(system, shard, count_msg{"room"}, std::move(destructor));
}

TEST_CASE("destructors can wait for another actor if the shard has held their actors last") {
  constexpr int sessions = 12'000;
  std::promise<void> go, has_served_all;
  std::atomic<int> saved{0};
  one_worker settings;
  caf::actor_system system{settings};
  const auto lobby = *find_tracker(system.spawn<tracker_impl>(blocks_on_info(go), patient(1)));
  REQUIRE(lobby.stats()); // It waits until the shard exists.
  const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
  compat::anon_send(shard, info_msg{});
  const auto database = system.spawn([wait = has_served_all.get_future().share()] {
    return caf::behavior{[wait](const reading& value) { return wait.wait(), value; }};
  });
  for (int i = 0; i < sessions; ++i)
    leave_to_shard(system, shard,
                   [&] { saved += ask<reading>(system, database, reading{}) ? 1 : 0; });
  go.set_value();
  CHECK(lobby.stats());
  has_served_all.set_value();
  CHECK(eventually([&] { return saved == sessions; }));
  CHECK(lobby.stop());
  caf::anon_send_exit(database, caf::exit_reason::user_shutdown);
}

TEST_CASE("a tracker exits only after a slow destructor of an actor that it has held last") {
  std::promise<void> go;
  std::atomic<bool> has_returned{false};
  test_system system;
  const auto lobby = system.started({}, blocks_on_info(go));
  const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
  compat::anon_send(shard, info_msg{});
  leave_to_shard(system.get(), shard, [&] {
    std::this_thread::sleep_for(5500ms); // A callback may take 5 s.
    has_returned = true;
  });
  const auto actor = lobby.as_actor();
  go.set_value();
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  wait_for_exit(actor);
  CHECK(has_returned);
}

TEST_CASE("trackers that exit neither wait for another one's destructors nor block it") {
  constexpr int backlog = 1000, trackers = 8;
  std::atomic<int> slow_ones{0}, calls{0};
  std::atomic<bool> is_judged{false};
  one_worker settings;
  caf::actor_system system{settings};
  const auto busy = *find_tracker(system.spawn<tracker_impl>(tracker_options{.name = "busy"}));
  for (int i = 0; i < backlog; ++i)
    dispatch_parcel(busy, [&] {
      if (!is_judged) std::this_thread::sleep_for(100ms);
      ++slow_ones;
    });
  REQUIRE(busy.stats());
  std::vector<tracker_actor> exiting;
  for (int i = 0; i < trackers; ++i) {
    exiting.push_back(system.spawn<tracker_impl>(tracker_options{.name = std::to_string(i)}));
    const auto lobby = *find_tracker(exiting.back());
    dispatch_parcel(lobby, [&] {
      std::this_thread::sleep_for(20ms); // The others begin meanwhile.
      calls += busy.stats() ? 1 : 0;
    });
    REQUIRE(lobby.stats());
  }
  for (const auto& one : exiting) caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
  for (const auto& one : exiting) wait_for_exit(one);
  CHECK(calls == trackers);
  CHECK(slow_ones < backlog / 2);
  is_judged = true;
  CHECK(busy.stop());
}

TEST_CASE("a tracker exits although another one's destructors block all of their threads") {
  std::atomic<bool> has_run{false};
  one_worker settings;
  caf::actor_system system{settings};
  const auto busy = *find_tracker(system.spawn<tracker_impl>(tracker_options{.name = "busy"}));
  const auto actor = system.spawn<tracker_impl>(tracker_options{.name = "lobby"});
  const auto lobby = *find_tracker(actor);
  const auto has_exited = std::make_shared<std::atomic<bool>>(false);
  actor->attach_functor([has_exited] { *has_exited = true; });
  const blockade of_the_destructors;
  block_destructor_threads(busy);
  dispatch_parcel(lobby, [&] { has_run = true; });
  REQUIRE(lobby.stats());
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  CHECK(eventually([&] { return has_exited->load(); }));
  CHECK(has_run);
}

TEST_CASE(
    "an actor whose last reference is in the mailbox of a dying shard is not destroyed there") {
  check_farewell(block_shard, [](scene& at, caf::event_based_actor* self) {
    const auto shard = at.a.lobby.shard_for("room");
    caf::anon_send_exit(shard, caf::exit_reason::user_shutdown);
    compat::send(self, shard, list_msg{"room"});
    at.expected_restarts = 1;
  });
}

TEST_CASE("an actor whose last reference is on its way to a link is not destroyed there") {
  const auto block_network = [](scene& at) {
    compat::anon_send(at.target, reading{reading::bad_to_write});
  };
  check_farewell(block_network, [](scene& at, caf::event_based_actor* self) {
    compat::send(self, at.target, reading{});
  });
  check_farewell(block_network, [](scene& at, caf::event_based_actor* self) {
    compat::anon_send(at.target, caf::make_message(parcel{}, caf::actor{self}));
  });
}

TEST_CASE("an actor whose last reference is in an update function is not destroyed in the shard") {
  check_farewell(block_shard, [](scene& at, caf::event_based_actor* self) {
    const auto next = [keep = caf::actor{self}](meta_view /*old*/) { return meta{}; };
    static_cast<void>(at.a.lobby.async(update_with_msg{self->address(), "room", "session", next},
                                       [](const auto& /*reply*/) {}));
  });
}

TEST_CASE("stop returns after the destructors of the actors that the tracker has held") {
  constexpr int sessions = 8;
  const std::string how = GENERATE("stop", "stop_msg", "exit", "shard stop_msg", "shard exit");
  CAPTURE(how);
  std::atomic<int> destroyed{0};
  std::promise<void> go;
  test_system system;
  const bool is_single_shard = how.starts_with("shard");
  const auto lobby = is_single_shard ? tracker{} : system.started({}, blocks_on_info(go));
  const auto first = is_single_shard
                         ? *spawn_shard(system.get(), {blocks_on_info(go), patient(1)}, 0)
                         : lobby.shard(0);
  const auto shard = caf::actor_cast<caf::actor>(first);
  compat::anon_send(shard, info_msg{});
  for (int i = 0; i < sessions; ++i)
    leave_to_shard(system.get(), shard, [&] {
      std::this_thread::sleep_for(20ms);
      ++destroyed;
    });
  const auto actor = is_single_shard ? first : lobby.as_actor();
  go.set_value();
  if (how.ends_with("exit")) {
    // An exit message could overtake the sessions' requests.
    REQUIRE(ask<count_reply>(system.get(), first, count_msg{"room"}));
    caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
    wait_for_exit(actor);
  } else if (how.ends_with("stop_msg")) {
    CHECK(tell(system.get(), actor, stop_msg{}) == errc::none);
  } else {
    CHECK(lobby.stop());
  }
  CHECK(destroyed == sessions);
}

TEST_CASE("a scoped_node waits for the destructors of a tracker that has stopped already") {
  std::atomic<bool> has_returned{false};
  std::promise<void> go;
  test_system system;
  {
    const scoped_node node{*start_cluster(system.get(), {.node_name = "a"})};
    const auto lobby = *start_tracker(system.get(), blocks_on_info(go), patient(1), *node);
    const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
    compat::anon_send(shard, info_msg{});
    leave_to_shard(system.get(), shard, [&] {
      std::this_thread::sleep_for(500ms);
      has_returned = true;
    });
    go.set_value();
    REQUIRE(lobby.stats());
    compat::anon_send(lobby.as_actor(), stop_msg{});
    std::this_thread::sleep_for(100ms);
  }
  CHECK(has_returned);
}

TEST_CASE("no destructor is lost when the actor system ends") {
  constexpr int sessions = 200;
  for (int round = 0; round < 10; ++round) {
    std::atomic<int> destroyed{0};
    {
      scene_config settings;
      caf::actor_system system{settings};
      const auto lobby = system.spawn<tracker_impl>(tracker_options{.name = "lobby"});
      const auto track = [lobby](caf::event_based_actor* self) {
        compat::send(self, caf::actor_cast<caf::actor>(lobby),
                     track_msg{self->address(), "room", "ada"});
      };
      for (int i = 0; i < sessions; ++i)
        compat::anon_send(system.spawn<session>(track, at_destruction([&] { ++destroyed; })),
                          std::string{"quit"});
    }
    CHECK(destroyed == sessions);
  }
}

struct four_workers : scene_config {
  four_workers() { set(compat::config_key("scheduler.max-threads"), 4); }
};

/// Returns a destructor that works for a while, and then needs a worker of that system.
std::function<void()> saves_through_new_actor(caf::actor_system& system, std::atomic<int>& saved) {
  return [&system, &saved] {
    std::this_thread::sleep_for(200ms);
    caf::scoped_actor self{system};
    const auto writer = system.spawn(echo);
    compat::request(self, writer, 3s, reading{})
        .receive([&](const reading& /*reply*/) { ++saved; }, [](const caf::error& /*why*/) {});
    caf::anon_send_exit(writer, caf::exit_reason::user_shutdown);
  };
}

TEST_CASE("a destructor can use other actors although its actor system has begun to end") {
  constexpr int sessions = 3;
  const bool has_node = GENERATE(true, false);
  CAPTURE(has_node);
  std::atomic<int> saved{0};
  std::promise<void> go;
  std::future<void> delay;
  {
    four_workers settings;
    caf::actor_system system{settings};
    cluster_node node;
    if (has_node) node = *find_node(system.spawn<node_impl>(cluster_options{.node_name = "a"}));
    const auto lobby =
        *find_tracker(system.spawn<tracker_impl>(blocks_on_info(go), patient(1), node));
    REQUIRE(lobby.stats()); // It waits until the shard exists.
    const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
    compat::anon_send(shard, info_msg{});
    for (int i = 0; i < sessions; ++i)
      leave_to_shard(system, shard, saves_through_new_actor(system, saved));
    // Without a node, only what the shard has released by then delays the end.
    delay = std::async(std::launch::async, [&] {
      std::this_thread::sleep_for(100ms);
      go.set_value();
    });
    if (!has_node) REQUIRE(lobby.stats());
  }
  CHECK(saved == sessions);
}

TEST_CASE("a node exits only after the destructor of an actor that its link has held last") {
  const bool system_ends = GENERATE(true, false);
  CAPTURE(system_ends);
  std::atomic<int> saved{0};
  std::future<void> delay;
  host b{"b", nullptr};
  REQUIRE(b.lobby.track(b.keep(b.system.spawn(echo)), "room", "target"));
  {
    four_workers settings;
    caf::actor_system system{settings};
    const auto node =
        system.spawn<node_impl>(cluster_options{.node_name = "a", .seeds = {b.node.listen()}});
    const auto lobby = *find_tracker(system.spawn<tracker_impl>(patient(2), node));
    REQUIRE(eventually([&] { return lobby.count("room") == 1; }));
    const auto handle = lobby.resolve((*lobby.get_by_key("room", "target").begin()).who());
    REQUIRE(handle);
    const auto target = caf::actor_cast<caf::actor>(*handle);
    auto of_the_link = std::make_unique<blockade>();
    compat::anon_send(target, reading{reading::bad_to_write});
    REQUIRE(eventually([] { return trap::runs > 0; }));
    leave_request(system, target, parcel{}, saves_through_new_actor(system, saved));
    delay = std::async(std::launch::async, [held = std::move(of_the_link)]() mutable {
      std::this_thread::sleep_for(100ms);
      held = nullptr;
    });
    if (!system_ends) {
      caf::anon_send_exit(node, caf::exit_reason::user_shutdown);
      wait_for_exit(node);
      CHECK(saved == 1);
    }
  }
  CHECK(saved == 1);
  trap::arm(nullptr);
}

TEST_CASE("a stopping node still sends the farewell of an actor that its link has held last") {
  const bool by_message = GENERATE(false, true);
  CAPTURE(by_message);
  scene at;
  auto of_the_link = std::make_unique<blockade>();
  compat::anon_send(at.target, reading{reading::bad_to_write});
  REQUIRE(eventually([] { return trap::runs > 0; }));
  leave_request(at.a.system, at.target, parcel{}, [ben = at.remote_ben] {
    std::this_thread::sleep_for(200ms);
    compat::anon_send(ben, 1.0);
  });
  const auto delay = std::async(std::launch::async, [&] {
    std::this_thread::sleep_for(100ms);
    of_the_link = nullptr;
  });
  if (by_message)
    caf::anon_send_exit(at.a.node.as_actor(), caf::exit_reason::user_shutdown);
  else
    CHECK(at.a.node.stop());
  CHECK(eventually([&] { return at.heard == 1; }));
}

TEST_CASE("a node stops although the destructor of an actor that its link has held is blocked") {
  const bool by_message = GENERATE(false, true);
  CAPTURE(by_message);
  std::promise<void> has_begun;
  std::mutex registry;
  scene at;
  const auto has_exited = std::make_shared<std::atomic<bool>>(false);
  at.a.node.as_actor()->attach_functor([has_exited] { *has_exited = true; });
  const std::lock_guard while_it_stops{registry};
  {
    const blockade of_the_link;
    compat::anon_send(at.target, reading{reading::bad_to_write});
    REQUIRE(eventually([] { return trap::runs > 0; }));
    leave_request(at.a.system, at.target, parcel{}, [&] {
      has_begun.set_value();
      const std::lock_guard guard{registry};
    });
  }
  has_begun.get_future().wait();
  if (by_message)
    caf::anon_send_exit(at.a.node.as_actor(), caf::exit_reason::user_shutdown);
  else
    REQUIRE(at.a.node.stop());
  CHECK(eventually([&] { return has_exited->load(); }));
}

// The caller may hold a mutex that the destructor locks.
TEST_CASE("stop runs no destructor in the thread of its caller") {
  std::thread::id thread;
  one_worker settings;
  caf::actor_system system{settings};
  const auto busy = *find_tracker(system.spawn<tracker_impl>(tracker_options{.name = "busy"}));
  const blockade of_the_destructors;
  block_destructor_threads(busy);
  for (int round = 0; round < 20; ++round) {
    const auto name = std::to_string(round);
    const auto lobby = *find_tracker(system.spawn<tracker_impl>(tracker_options{.name = name}));
    thread = std::this_thread::get_id();
    dispatch_parcel(lobby, [&] { thread = std::this_thread::get_id(); });
    REQUIRE(lobby.stats());
    REQUIRE(lobby.with_timeout(patience).stop());
    CHECK(thread != std::this_thread::get_id());
  }
}

/// Six sessions untrack and quit, and their destructors make a blocking call. Returns the trace.
std::string run_farewells(std::uint64_t seed) {
  std::string results;
  testing::cluster net{seed, 2, [](caf::actor_system& system, const cluster_options& options) {
                         system.spawn<tracker_impl>(tracker_options{.name = "lobby"},
                                                    system.spawn<node_impl>(options));
                       }};
  net.jitter(20ms);
  net.advance(2s);
  const auto lobby = *find_tracker(net.system("a"), "lobby");
  for (int i = 0; i < 6; ++i) {
    const auto untrack = [lobby](caf::event_based_actor* self) {
      compat::send(self, caf::actor_cast<caf::actor>(lobby.as_actor()),
                   untrack_msg{self->address(), "room", "ada"});
    };
    const auto actor = net.system("a").spawn<session>(untrack, at_destruction([&results, lobby] {
                                                        const auto sent = lobby.dispatch(
                                                            "hall", caf::make_message(1));
                                                        results += sent ? '+' : '-';
                                                      }));
    REQUIRE(code(lobby.track(actor, "room", "ada")) == errc::none);
    compat::anon_send(actor, std::string{"quit"});
  }
  CHECK(net.run_until([&] { return results.size() == 6; }));
  CHECK(results == "++++++");
  return net.trace();
}

TEST_CASE("a destructor can call its tracker in a virtual cluster, and the seed decides the run") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) CHECK(run_farewells(seed) == run_farewells(seed));
}

} // namespace
} // namespace application_code

// The destructor of an application's actor may block, so it must not run in a thread of rollcall.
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

TEST_CASE("no stop waits for a destructor, but the actor system does") {
  const std::string how = GENERATE("stop", "stop_msg", "exit");
  CAPTURE(how);
  std::promise<void> go;
  std::promise<void> has_begun;
  std::promise<void> has_stopped;
  std::atomic<bool> has_saved{false};
  {
    scene_config settings;
    caf::actor_system system{settings};
    const auto lobby = *start_tracker(system, blocks_on_info(go), patient(1));
    const auto shard = caf::actor_cast<caf::actor>(lobby.shard(0));
    compat::anon_send(shard, info_msg{});
    leave_request(system, shard, count_msg{"room"}, [&] {
      has_begun.set_value();
      has_stopped.get_future().wait();
      std::this_thread::sleep_for(20ms); // The system would end meanwhile.
      has_saved = static_cast<bool>(ask<reading>(system, system.spawn(echo), reading{}));
    });
    go.set_value();
    has_begun.get_future().wait();
    const auto actor = lobby.as_actor();
    if (how == "stop") CHECK(lobby.stop());
    if (how == "stop_msg") CHECK(tell(system, actor, stop_msg{}) == errc::none);
    if (how == "exit") caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
    wait_for_exit(actor);
    has_stopped.set_value();
  }
  CHECK(has_saved);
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

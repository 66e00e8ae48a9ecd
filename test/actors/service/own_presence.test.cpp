#include "test/actors/service/puppet.hpp"

#include <atomic>

using namespace fixture;
using rollcall::own_presence;

namespace {

/// Ada has an `own_presence`, and the watcher follows all topics. A topic has two seats.
struct session_world {
  session_world() {
    watcher.run([this] { follow(watcher.self, lobby, rollcall::on_all()); });
    REQUIRE(watcher.next() == "empty");
    ada.run([this] { me.emplace(ada.self, lobby); });
  }
  std::int64_t number_in(const std::string& topic) const {
    const auto all = lobby.get_by_key(topic, "ada").to_vector();
    return all.empty() ? -1 : all.front().meta.view()["n"].as_int().value_or(0);
  }

  /// The shard handles what Ada sends only after her function has returned.
  void run_before_shard(const std::function<void()>& calls) const {
    const auto busy = stall(lobby.shard(0));
    ada.run(calls);
  }

  test_system system;
  rollcall::tracker lobby = system.started({.limits = {.max_presences_per_topic = 2}});
  std::optional<own_presence> me;
  puppet watcher{system.get()};
  puppet ada{system.get()};
};

} // namespace

TEST_CASE_METHOD(session_world, "own_presence: a call joins, updates, or joins before it leaves") {
  ada.run([&] { me->set("a", "ada"); });
  CHECK(watcher.next() == "+ada!");
  ada.run([&] { me->set("a", "ada", {{"n", 1}}); });
  CHECK(watcher.next() == "-ada:updated +ada");
  ada.run([&] { me->set("b", "lady"); });
  CHECK(watcher.next(2) == "+lady!, -ada:untracked!");
  ada.run([&] {
    ada.self->quit(caf::exit_reason::user_shutdown);
    me->untrack();
  });
  CHECK(watcher.next() == "-lady:untracked!");
  CHECK(lobby.running());
}

TEST_CASE_METHOD(session_world, "own_presence: of many updates, only the latest one is sent") {
  run_before_shard([&] {
    for (int n = 0; n <= 1000; ++n) me->set("a", "ada", {{"n", n}});
  });
  CHECK(watcher.next(2) == "+ada!, -ada:updated +ada");
  CHECK(number_in("a") == 1000);
}

TEST_CASE_METHOD(session_world, "own_presence: a join does not wait for a request in flight") {
  REQUIRE(lobby.track(watcher.actor, "b", "watcher"));
  run_before_shard([&] {
    me->set("a", "ada");
    me->set("b", "lady");
    rollcall::compat::anon_send(lobby.as_actor(),
                                rollcall::dispatch_msg{"b", caf::make_message("hello")});
    me->untrack();
  });
  REQUIRE(lobby.stats());
  CHECK(watcher.next().ends_with("+lady!, hello, -ada:untracked!, -lady:untracked!"));
}

TEST_CASE_METHOD(session_world, "own_presence: an actor that reads no reply updates and moves") {
  bool is_current = true;
  ada.run([&] {
    for (int n = 1; n <= 10 && is_current; ++n) {
      me->set("a", "ada", {{"n", -n}});
      me->set("a", "ada", {{"n", n}});
      is_current = eventually([&] { return number_in("a") == n; });
    }
    me->set("b", "ada", {{"n", 1}});
    is_current = is_current && eventually([&] { return number_in("a") == -1; });
  });
  CHECK(is_current);
  CHECK(number_in("b") == 1);
  std::atomic<bool> has_retired{false};
  ada.run([&] { me->retire([&] { has_retired = true; }); });
  CHECK(eventually([&] { return has_retired.load(); }));
}

TEST_CASE("own_presence: a busy actor does not depend on the shards of other topics") {
  test_system system;
  const auto lobby = system.started({.pool_size = 2});
  puppet ada{system.get()};
  for (const auto* const topic : {"a", "b", "c", "d"}) {
    const auto busy = stall(lobby.shard(lobby.shard(0) == lobby.shard_for(topic) ? 1 : 0));
    bool is_current = true;
    ada.run([&] {
      const own_presence me{ada.self, lobby};
      for (int n = 1; n <= 8 && is_current; ++n) {
        const rollcall::meta data{{"n", n}};
        me.set(topic, "ada", data);
        is_current = eventually([&] {
          const auto all = lobby.list(topic).to_vector();
          return !all.empty() && all.front().meta == data;
        });
      }
    });
    CHECK(is_current);
  }
}

TEST_CASE_METHOD(session_world, "own_presence: the updates of a busy actor merge") {
  const auto began = std::chrono::steady_clock::now();
  ada.run([&] {
    for (int n = 1; n <= 1000; ++n) {
      me->set("a", "ada", {{"n", n}});
      std::this_thread::sleep_for(100us);
    }
  });
  const auto pauses = (std::chrono::steady_clock::now() - began) / 50ms;
  REQUIRE(eventually([&] { return number_in("a") == 1000; }));
  CHECK(std::cmp_less_equal(lobby.stats()->joins, pauses + 10));
}

template <class Presence>
concept can_untrack = requires(Presence&& me) { std::forward<Presence>(me).untrack(); };
static_assert(can_untrack<const own_presence&> && !can_untrack<own_presence>);

TEST_CASE_METHOD(session_world, "own_presence: a rejected move is reported, and changes nothing") {
  const bool has_callback = GENERATE(false, true);
  const bool drains = GENERATE(false, true);
  ada.run([&] {
    const auto record = [&](const caf::error& why) { ada.heard.add(to_string(code_of(why))); };
    if (has_callback) me.emplace(ada.self, lobby.as_actor(), record);
    me->set("a", "ada");
  });
  REQUIRE(lobby.track_many(watcher.actor, "full", {"x", "y"}));
  if (drains) REQUIRE(lobby.drain(10min));
  ada.run([&] { me->set("full", "ada"); });
  CHECK(ada.next()
        == std::string{has_callback ? "" : "exit "} + (drains ? "draining" : "limit_reached"));
  REQUIRE(lobby.stats());
  CHECK(number_in("a") == 0);
  ada.run([&] { me->set("a", "ada", {{"n", 1}}); });
  CHECK(eventually([&] { return number_in("a") == 1; }));
}

TEST_CASE_METHOD(session_world, "own_presence: a claim with an earlier time loses") {
  const auto greeting = lobby.now();
  std::this_thread::sleep_for(1ms);
  puppet newer{system.get()};
  newer.run([&] {
    const own_presence claimant{newer.self, lobby};
    claimant.claim("a", "ada");
    claimant.set("a", "ada", {{"n", 2}}); // It stays a claim.
  });
  CHECK(watcher.next(2) == "+ada!, -ada:updated +ada");
  ada.run([&] { me->claim("a", "ada", {{"n", 1}}, greeting); });
  CHECK(ada.next() == "replaced");
  CHECK(lobby.count("a") == 1);
  CHECK(number_in("a") == 2);

  REQUIRE(lobby.untrack(newer.actor));
  CHECK(watcher.next() == "-ada:untracked!");
  ada.run([&] { me->set("a", "ada", {{"n", 3}}); }); // A lost claim does not return by an update.
  for (int round_trips = 0; round_trips < 2; ++round_trips) {
    REQUIRE(lobby.stats());
    ada.run([] {});
  }
  CHECK(lobby.count("a") == 0);
  ada.run([&] { me->claim("a", "ada"); });
  CHECK(watcher.next() == "+ada!");
}

TEST_CASE_METHOD(session_world, "own_presence: a rejected claim keeps the plain presence") {
  ada.run([&] { me->set("a", "ada"); });
  REQUIRE(lobby.drain(10min));
  ada.run([&] { me->claim("a", "ada"); });
  CHECK(ada.next() == "exit draining");
  REQUIRE(lobby.stats());
  CHECK(number_in("a") == 0);
}

TEST_CASE_METHOD(session_world, "own_presence: what a crash of the shard has lost is sent again") {
  const std::string wanted = GENERATE("a", "b", "");
  ada.run([&] { me->set("a", "ada"); });
  REQUIRE(watcher.next() == "+ada!");
  {
    const auto busy = stall(lobby.shard(0));
    crash_later(lobby.shard(0));
    ada.run([&] { wanted.empty() ? me->untrack() : me->set(wanted, "ada", {{"n", 1}}); });
  }
  CHECK(eventually([&] {
    return number_in("a") == (wanted == "a" ? 1 : -1) && number_in("b") == (wanted == "b" ? 1 : -1);
  }));
  CHECK(ada.next(0).empty());
}

TEST_CASE_METHOD(session_world, "own_presence: the exit of the tracker sends one exit message") {
  ada.run([&] {
    me.reset();
    for (const auto* topic : {"a", "b"})
      own_presence{ada.self, lobby, [](const caf::error&) {}}.set(topic, "ada");
  });
  puppet former{system.get()};
  former.run([&] {
    const own_presence unused{former.self, lobby};
    unused.untrack();
  });
  REQUIRE(lobby.stats());
  ada.run([] {});
  const auto actor = lobby.as_actor();
  std::string message = "exit shutting_down";
  SECTION("after a stop") { REQUIRE(lobby.stop()); }
  SECTION("after a kill") { caf::anon_send_exit(actor, caf::exit_reason::kill); }
  SECTION("with its reason") {
    caf::scoped_actor(system.get())->send_exit(actor, make_error(errc::name_in_use));
    message = "exit name_in_use";
  }
  static_cast<void>(wait_for_shutdown_signal(lobby));
  CHECK(ada.next() == message);
  CHECK(former.next(0).empty());
  former.run([&] {
    own_presence{former.self, lobby}.set("a", "late");
    own_presence{former.self, actor}.set("a", "late");
    own_presence{former.self, rollcall::tracker{}}.set("a", "late");
  });
  CHECK(former.next(3) == message + ", " + message + ", exit no_such_tracker");
}

TEST_CASE("own_presence: it keeps no actor alive, and works with a typed one, as follow does") {
  using member = rollcall::compat::typed_actor<caf::result<void>(rollcall::diff_msg)>;
  notes heard;
  test_system system;
  const auto actor = system.get().spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
  auto ada = system.get().spawn([&](member::pointer self) -> member::behavior_type {
    own_presence{self, actor}.set("room", "ada");
    rollcall::follow(self, actor, rollcall::on_topic("room"));
    return {[&](const rollcall::diff_msg& diff) { heard.add(with_markers(*diff.changes)); }};
  });
  CHECK(eventually([&] { return heard.count("+ada!") == 1; }));
  ada = nullptr;
  const auto lobby = rollcall::find_tracker(actor).value();
  CHECK(eventually([&] { return lobby.count("room") == 0; }));
}

TEST_CASE("own_presence: sessions outlast an overload") {
  std::atomic<bool> is_slow{true};
  std::atomic<bool> has_rejected{false};
  notice_kinds logged;
  test_system system;
  const auto lobby = system.started({}, scripted_handler({.diff = [&](const auto&, const auto&) {
                                      if (is_slow) std::this_thread::sleep_for(20ms);
                                    }}));
  std::size_t sessions = 0;
  CHECK(eventually([&] {
    for (int i = 0; i < 5; ++i)
      system.adopt(system.get().spawn([lobby, n = ++sessions](caf::event_based_actor* self) {
        own_presence{self, lobby}.set("room", std::to_string(n));
        return caf::behavior{[](int) {}};
      }));
    // The shard logs an overload before it rejects, and these replies wait behind the sessions.
    if (logged.count("overloaded") != 0)
      static_cast<void>(lobby.async(rollcall::stats_msg{}, [&](const auto& reply) {
        if (reply && reply->stats.tracks_refused[errc::limit_reached] > 0) has_rejected = true;
      }));
    return has_rejected.load();
  }));
  is_slow = false;
  CHECK(eventually([&] { return lobby.count("room") == sessions; }));
  CHECK(lobby.stats()->tracks_refused[errc::limit_reached] > 0);
}

TEST_CASE("own_presence: a rejected call is repeated while its actor is busy") {
  const bool reads_rejection = GENERATE(false, true);
  CAPTURE(reads_rejection);
  std::atomic<bool> is_slow{true};
  notice_kinds logged;
  test_system system;
  const auto lobby = system.started({}, scripted_handler({.diff = [&](const auto&, const auto&) {
                                      if (is_slow) std::this_thread::sleep_for(20ms);
                                    }}));
  const puppet bob{system.get()}, ada{system.get()};
  REQUIRE(lobby.track(bob.actor, "hall", "bob"));
  int updates = 0;
  REQUIRE(eventually([&] {
    for (int i = 0; i < 5; ++i)
      rollcall::compat::anon_send(
          lobby.as_actor(),
          rollcall::update_msg{bob.actor.address(), "hall", "bob", {{"n", ++updates}}});
    return logged.count("overloaded") != 0;
  }));

  bool was_rejected = false;
  std::promise<bool> is_listed;
  const auto stay_busy = [&] {
    is_listed.set_value(eventually([&] { return lobby.count("room") == 1; }));
  };
  ada.run([&] {
    const own_presence me{ada.self, lobby};
    me.set("room", "ada");
    me.untrack(); // It succeeds at once, between two rejections.
    me.set("room", "ada");
    std::this_thread::sleep_for(2s); // The shard rejects what has waited for over a second.
    is_slow = false;
    was_rejected = eventually([&] {
      const auto stats = lobby.stats();
      return stats && stats->tracks_refused[errc::limit_reached] >= 2;
    });
    reads_rejection ? rollcall::actors::post(ada.actor, stay_busy) : stay_busy();
  });
  CHECK(was_rejected);
  CHECK(is_listed.get_future().get());
}

TEST_CASE("own_presence: 100,000 sessions that start at once are all listed, despite a crash") {
  constexpr std::size_t sessions = 100'000;
  test_system system;
  const auto lobby = system.started();
  for (std::size_t i = 0; i < sessions; ++i) {
    if (i == sessions / 2) crash_later(lobby.shard(0));
    system.adopt(system.get().spawn([&lobby, i](caf::event_based_actor* self) {
      own_presence{self, lobby}.set("room", std::to_string(i));
      return caf::behavior{[](int) {}};
    }));
  }
  for (std::size_t part = 1; part <= 10; ++part)
    REQUIRE(eventually([&] { return lobby.count("room") >= sessions * part / 10; }));
}

#include "test/actors/service/puppet.hpp"

using namespace fixture;

namespace {

/// A follower has credit for one diff, and more than four presences are copied in pieces.
struct follower_world {
  void follow_room() {
    watcher.run([this] { feed = follow(watcher.self, lobby, rollcall::on_topic("room")); });
  }
  /// Returns when the shard has the acknowledgements of these diffs, too.
  std::string next(std::size_t count = 1) {
    auto text = watcher.next(count);
    REQUIRE(lobby.stats());
    return text;
  }

  test_system system;
  rollcall::tracker lobby = system.started({.limits = {.batch = 4, .subscriber_credit = 1}});
  caf::actor ada = system.idle();
  caf::actor bob = system.idle();
  rollcall::subscription feed;
  puppet watcher{system.get()};
};

} // namespace

TEST_CASE_METHOD(follower_world, "follow: the first diff has everybody as joins") {
  REQUIRE(lobby.track(bob, "room", "a"));
  REQUIRE(lobby.track(bob, "hall", "z"));
  REQUIRE(lobby.track_many(ada, "room", {"a", "b"}));
  SECTION("in a small topic") {
    follow_room();
    CHECK(next() == "+a! +a +b!");
  }
  SECTION("in a large topic, which changes during the copy") {
    REQUIRE(lobby.track_many(ada, "room", {"c", "d"}));
    auto busy = stall(lobby.shard(0));
    follow_room();
    for (int n = GENERATE(1, 20); n != 0; --n)
      static_cast<void>(lobby.async(rollcall::update_msg{ada.address(), "room", "d", {}}));
    busy = nullptr;
    CHECK(next(2) == "+a! +a +b! +c! +d!, -d:updated +d");
  }
}

TEST_CASE("follow: a follower of a prefix gets a first diff from each shard") {
  test_system system;
  const auto lobby = system.started({.pool_size = 3});
  puppet watcher{system.get()};
  watcher.run([&] { follow(watcher.self, lobby, rollcall::on_prefix("room:")); });
  CHECK(watcher.next(3) == "empty, empty, empty");
}

TEST_CASE_METHOD(follower_world,
                 "follow: what a follower has missed is one diff, with its reasons") {
  REQUIRE(lobby.track_many(ada, "room", {"ada", "out"}));
  REQUIRE(lobby.track(bob, "room", "bob"));
  follow_room();
  next();
  auto busy = stall(watcher.actor);
  REQUIRE(lobby.track(ada, "room", "one"));
  REQUIRE(lobby.track_many(ada, "room", {"two", "visitor"}));
  for (const auto* key : {"out", "visitor"}) REQUIRE(lobby.untrack(ada, "room", key));
  for (int n = 0; n < 2; ++n) REQUIRE(lobby.update(ada, "room", "ada", {{"n", n}}));
  REQUIRE(lobby.update(bob, "room", "bob", {}));
  system.kill(bob);
  REQUIRE(eventually([&] { return lobby.get_by_key("room", "bob").empty(); }));
  const std::string missed = "+one!, -ada:updated -bob:ended! -out:untracked! +ada +two!";
  SECTION("when it has caught up") {
    busy = nullptr;
    CHECK(next(2) == missed);
  }
  SECTION("also if its shard restarts first") {
    caf::anon_send_exit(lobby.shard(0), caf::exit_reason::kill);
    REQUIRE(lobby.stats());
    busy = nullptr;
    CHECK(next(3) == missed + ", -ada:moved -one:moved -two:moved +ada +one +two");
  }
}

TEST_CASE_METHOD(follower_world, "follow: a restart reports what the old shard could not") {
  REQUIRE(lobby.track(ada, "room", "ada"));
  REQUIRE(lobby.track(bob, "room", "bob"));
  follow_room();
  next();
  auto busy = stall(lobby.shard(0));
  // The kill comes before this track is published.
  rollcall::compat::anon_send(lobby.as_actor(), rollcall::track_msg{ada.address(), "room", "new"});
  caf::anon_send_exit(lobby.shard(0), caf::exit_reason::kill);
  system.kill(bob);
  static_cast<void>(fixture::exit_reason_of(bob));
  const auto former = std::exchange(bob, nullptr).address();
  REQUIRE(eventually([&] { return !caf::actor_cast<caf::actor>(former); }));
  busy = nullptr;
  CHECK(next() == "-ada:moved -bob:ended! +ada +new!");
}

TEST_CASE_METHOD(follower_world, "follow: it keeps its place if a crash has lost its request") {
  auto busy = stall(lobby.shard(0));
  crash_later(lobby.shard(0));
  const auto track_after_restart = [&] {
    busy = nullptr;
    REQUIRE(eventually([this] { return static_cast<bool>(lobby.track(ada, "room", "ada")); }));
  };
  SECTION("ahead of the calls that follow the restart") {
    follow_room();
    track_after_restart();
    CHECK(next(2) == "empty, +ada!");
    CHECK(feed.active());
  }
  SECTION("ahead of the calls that already wait for the restart") {
    // The shard drops its calls in order. From the first lost follow on, new calls wait.
    const puppet other{system.get()};
    other.run([&] { follow(other.self, lobby, rollcall::on_topic("hall")); });
    const auto track = [this](void*) {
      static_cast<void>(lobby.async(rollcall::track_msg{ada.address(), "room", "ada"}));
    };
    rollcall::actors::post(caf::actor_cast<caf::actor>(lobby.shard(0)),
                           [when_dropped = std::shared_ptr<void>{nullptr, track}] {});
    follow_room();
    busy = nullptr;
    CHECK(next(2) == "empty, +ada!");
  }
  SECTION("unless it was cancelled") {
    follow_room();
    feed.cancel();
    track_after_restart();
    CHECK(lobby.stats()->subscriptions == 0);
    CHECK(next(0).empty());
  }
}

TEST_CASE("follow: the crash of one shard does not repeat the first diffs of the others") {
  test_system system;
  const auto lobby = system.started({.pool_size = 3});
  puppet watcher{system.get()};
  auto busy = stall(lobby.shard(1));
  crash_later(lobby.shard(1));
  watcher.run([&] { follow(watcher.self, lobby, rollcall::on_prefix("room:")); });
  busy = nullptr;
  CHECK(watcher.next(3) == "empty, empty, empty");
  CHECK(lobby.stats()->subscriptions == 3);
  CHECK(watcher.next(0).empty());
}

TEST_CASE_METHOD(follower_world, "follow: a lost request does not outlast its tracker") {
  auto busy = stall(lobby.shard(0));
  crash_later(lobby.shard(0));
  follow_room();
  auto stopped = lobby.async(rollcall::stop_msg{});
  busy = nullptr;
  stopped.wait();
  CHECK(watcher.next() == "exit shutting_down");
  CHECK_FALSE(feed.active());
}

TEST_CASE("follow: a lost request ends with a tracker whose shard cannot restart") {
  std::atomic<int> starts{0};
  test_system system;
  const auto init = [&starts](const auto& /*context*/) {
    return ++starts == 1 ? rollcall::init_result::ok() : rollcall::init_result::stop({});
  };
  const auto lobby = system.started({}, scripted_handler({.init = init}));
  puppet watcher{system.get()};
  rollcall::subscription feed;
  auto busy = stall(lobby.shard(0));
  crash_later(lobby.shard(0));
  watcher.run([&] { feed = follow(watcher.self, lobby, rollcall::on_topic("room")); });
  busy = nullptr;
  CHECK(watcher.next() == "exit too_many_restarts");
  CHECK(eventually([&] { return !feed.active(); }));
}

TEST_CASE("follow: it subscribes again if too many calls wait for a restart") {
  std::atomic<int> starts{0};
  std::atomic<bool> may_start{false};
  test_system system;
  const auto init = [&](const auto& /*context*/) {
    if (++starts != 1) eventually([&] { return may_start.load(); });
    return rollcall::init_result::ok();
  };
  const auto lobby = system.started({}, scripted_handler({.init = init}));
  puppet watcher{system.get()};
  crash_later(lobby.shard(0));
  REQUIRE(eventually([&] { return starts == 2; }));
  for (std::size_t n = 0; n != rollcall::actors::start_gate::max_held; ++n)
    rollcall::compat::anon_send(lobby.as_actor(), rollcall::count_msg{"room"});
  CHECK(code(lobby.async(rollcall::count_msg{"room"}).get()) == errc::limit_reached);
  watcher.run([&] { follow(watcher.self, lobby, rollcall::on_topic("room")); });
  may_start = true;
  CHECK(watcher.next() == "empty");
}

TEST_CASE_METHOD(follower_world, "follow: the exit of the tracker ends all but a cancelled one") {
  follow_room();
  next();
  const bool cancels = GENERATE(false, true);
  if (cancels) feed.cancel();
  CHECK(lobby.stats()->subscriptions == (cancels ? 0 : 1));
  CHECK(feed.active() == !cancels);
  REQUIRE(lobby.stop());
  CHECK_FALSE(feed.active());
  CHECK(code(wait_for_shutdown_signal(lobby)) == errc::shutting_down);
  CHECK(watcher.next(0) == (cancels ? "" : "exit shutting_down"));
}

TEST_CASE_METHOD(follower_world, "follow: a rejection is an exit message") {
  watcher.run([&] { feed = follow(watcher.self, lobby, rollcall::on_topic("")); });
  CHECK(next() == "exit bad_topic");
  CHECK_FALSE(feed.active());
}

// Operations that do not block: from actors, and with a callback or a future from other code.
#include "actors/callbacks/async_calls.hpp"
#include "test/support/fixture.hpp"

#include <atomic>
#include <future>

using namespace fixture;

TEST_CASE("async runs operations of a topic, of a lease and of all shards") {
  test_system system;
  const auto lobby = system.started({.pool_size = 4});
  const auto leased = lobby.async(rollcall::track_lease_msg{"room", "ada", {}, 60'000}).get();
  REQUIRE(leased);
  CHECK(lobby.async(rollcall::update_lease_msg{leased->lease, meta{{"away", true}}}).get());
  CHECK(lobby.async(rollcall::list_msg{"room"}).get()->presences.at(0).meta
        == meta{{"away", true}});
  CHECK(lobby.async(rollcall::topics_msg{}).get()->topics.size() == 1);
  CHECK(code(lobby.async(rollcall::track_lease_msg{"", "ada", {}, 60'000}).get())
        == errc::bad_topic);
  CHECK(!lobby.draining());
  CHECK(lobby.async(rollcall::drain_msg{1000}).get());
  CHECK(lobby.draining());
  CHECK(lobby.async(rollcall::stop_msg{}).get());
  CHECK(code(lobby.async(rollcall::count_msg{"room"}).get()) == errc::shutting_down);
}

TEST_CASE("a handler can call async, and the callback may block and throw") {
  notes seen;
  test_system system;
  const auto on_diff = [&seen](const rollcall::handler_context& context, const rollcall::diff&) {
    const auto lobby = *context.tracker;
    (void)lobby.async(rollcall::count_msg{"room"},
                      [&seen, lobby](const rollcall::expected<rollcall::count_reply>& reply) {
                        seen.add(std::to_string(reply->count) + (lobby.stats() ? "" : " failed"));
                        throw 42; // NOLINT(misc-throw-by-value-catch-by-reference)
                      });
  };
  const auto lobby = system.started({}, scripted_handler({.diff = on_diff}));
  for (const auto* count : {"1", "2"}) {
    REQUIRE(lobby.track_lease("room", count, {}, 1h));
    CHECK(eventually([&] { return seen.count(count) == 1; }));
  }
}

TEST_CASE("async has a limit, and each accepted callback has run once when stop returns") {
  constexpr auto limit = rollcall::actors::async_calls::max_in_flight;
  test_system system;
  const auto lobby = system.started();
  std::promise<void> go;
  std::atomic<std::size_t> called{0};
  const auto done = [&called, wait = go.get_future().share()](const auto& /*reply*/) {
    wait.wait();
    ++called;
  };
  std::size_t accepted = 0;
  while (accepted <= limit && lobby.async(rollcall::count_msg{"room"}, done)) ++accepted;
  CHECK(accepted == limit);
  CHECK(code(lobby.async(rollcall::count_msg{"room"}).get()) == errc::limit_reached);
  go.set_value();
  REQUIRE(lobby.stop());
  CHECK(called == accepted);
  CHECK(code(lobby.async(rollcall::count_msg{"room"}, done)) == errc::shutting_down);
}

TEST_CASE("the callback of async can stop the tracker") {
  test_system system;
  const auto lobby = system.started();
  std::promise<bool> stopped;
  REQUIRE(lobby.async(rollcall::count_msg{"room"}, [&](const auto& /*reply*/) {
    stopped.set_value(static_cast<bool>(lobby.stop()));
  }));
  CHECK(stopped.get_future().get());
  CHECK(lobby.stop());
}

TEST_CASE("a subscription can stop the tracker while the callback of async cancels it") {
  test_system system;
  const auto lobby = system.started();
  std::promise<void> in_subscription;
  std::promise<void> in_async;
  std::promise<bool> stopped;
  auto feed = lobby.subscribe(rollcall::on_all(), {.state = [&](auto /*shard*/, const auto&) {
                                in_subscription.set_value();
                                in_async.get_future().wait();
                                stopped.set_value(static_cast<bool>(lobby.stop()));
                              }});
  in_subscription.get_future().wait();
  REQUIRE(lobby.async(rollcall::count_msg{"room"}, [&](const auto& /*reply*/) {
    in_async.set_value();
    feed->cancel();
  }));
  CHECK(stopped.get_future().get());
  CHECK(lobby.stop());
}

TEST_CASE("send_request finds the shard, and a subscription without an actor is the sender's") {
  test_system system;
  const auto lobby = system.started({.pool_size = 4});
  CHECK(lobby.actor_for(rollcall::count_msg{"room"}) == lobby.shard_for("room"));
  CHECK(lobby.actor_for(rollcall::topics_msg{}) == lobby.as_actor());
  notes seen;
  system.adopt(system.get().spawn([&](caf::event_based_actor* self) -> caf::behavior {
    const auto failed = [&seen](const caf::error& why) { seen.add(rollcall::render(why)); };
    rollcall::send_request(self, lobby, rollcall::subscribe_msg{}, patience)
        .then(
            [=](const rollcall::subscribe_reply&) {
              rollcall::send_request(self, lobby,
                                     rollcall::track_msg{self->address(), "room", "ada"}, patience)
                  .then([](const rollcall::track_reply&) {}, failed);
            },
            failed);
    return {[](const rollcall::state_msg&) {},
            [&seen](const rollcall::diff_msg& change) { seen.add(brief(*change.changes)); }};
  }));
  CHECK(eventually([&] { return !seen.get().empty(); }));
  CHECK(seen.get() == std::vector<std::string>{"+ada"});
}

TEST_CASE("a timeout of millis::max() waits forever") {
  test_system system;
  const auto lobby = system.started().with_timeout(rollcall::millis::max());
  for (int i = 0; i < 100; ++i) REQUIRE(lobby.track_lease("room", "ada", {}, 1h));
  CHECK(lobby.stop());
}

TEST_CASE("wait_until_ready with the largest timeout keeps waiting") {
  test_system one;
  test_system two;
  const rollcall::scoped_node a{*rollcall::start_cluster(one.get(), {.node_name = "a"})};
  const rollcall::scoped_node b{
      *rollcall::start_cluster(two.get(), {.node_name = "b", .seeds = {a->listen()}})};
  // The node is not ready while its only peer runs another tracker.
  one.started({.name = "other"}, {}, *a);
  const auto lobby = two.started({.name = "lobby"}, {}, *b);
  auto ready = std::async(std::launch::async, [&] {
    return rollcall::wait_until_ready(lobby, *b, rollcall::millis::max());
  });
  const bool waited = ready.wait_for(200ms) == std::future_status::timeout;
  one.started({.name = "lobby"}, {}, *a);
  CHECK(ready.get());
  CHECK(waited);
}

TEST_CASE("a handler that waits for its own call is freed while all callback threads are blocked") {
  constexpr std::size_t callback_threads = 32;
  std::atomic<errc> result{errc::none};
  std::atomic<bool> blocks{true};
  std::atomic<std::size_t> blocked{0};
  test_system system;
  const auto lobby =
      system.started({}, scripted_handler({.info = [&](auto& context, auto&) {
                       result = code(context.tracker->async(rollcall::count_msg{"room"}).get());
                     }}));
  for (std::size_t i = 0; i < callback_threads; ++i)
    CHECK(lobby.subscribe(rollcall::on_all(), {.state = [&](auto, auto&) {
                            for (++blocked; blocks;) std::this_thread::sleep_for(10ms);
                          }}));
  CHECK(eventually([&] { return blocked == callback_threads; }));
  rollcall::compat::anon_send(lobby.shard(0), rollcall::info_msg{});
  CHECK(eventually([&] { return result == errc::would_deadlock; }));
  blocks = false;
}

// Calls to a node that has just started. runs/first_calls.cpp draws random sequences of them.
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <optional>

namespace early_calls {
namespace {

using namespace fixture;
using namespace rollcall;
using echo_actor = compat::typed_actor<caf::result<std::int32_t>(std::int32_t)>;
using actor = caf::event_based_actor;

/// The node "a" starts again. Bob is on "b", and so is the only worker of the service "room".
struct newcomer {
  newcomer() {
    net.advance(6s);
    REQUIRE(on("b").track(echo("b"), "room", "bob"));
    net.advance(1s);
    net.stop("a");
    net.delay("a", "b", 100ms);
  }

  void start() {
    net.start("a");
    lobby = on("a");
    started_at = net.now();
  }
  void start_rejected() {
    change = [](cluster_options& options) { options.cluster_name = "other"; };
    start();
  }
  void start_first() {
    for (const auto* const peer : {"b", "c"}) net.crash(peer);
    start();
  }
  void start_beside_hung_peer() {
    net.pause("c");
    start();
  }

  tracker on(const char* node) { return *find_tracker(net.system(node), "lobby"); }
  millis elapsed() const { return net.now() - started_at; }
  template <class Function>
  caf::actor spawn(const char* node, Function function) {
    auto spawned = net.system(node).spawn(std::move(function));
    net.system(node).registry().put(spawned.id(), spawned);
    return spawned;
  }
  caf::actor echo(const char* node) {
    return spawn(node, [this]() -> caf::behavior {
      return {[this](std::int32_t number) { return ++echoes, number; }};
    });
  }
  /// Adds the outcome of the call to `told`.
  template <class Message>
  void submit(Message message) {
    const auto accepted = lobby.async(std::move(message), [this](const auto& reply) {
      told.push_back(reply ? "ok" : to_string(code_of(reply.error())));
    });
    REQUIRE(accepted);
    net.advance(0s);
  }

  using strings = std::vector<std::string>;
  const caf::message number = caf::make_message(std::int32_t{7});
  notice_log log;
  strings told;
  int echoes = 0;
  millis started_at{0};
  tracker_options options{.name = "lobby", .pool_size = 2};
  std::function<void(cluster_options&)> change;
  std::function<void(caf::actor_system&, const node_actor&)> at_start;
  testing::cluster net{1, 3, [this](caf::actor_system& system, cluster_options given) {
                         if (change) change(given);
                         const auto node = system.spawn<node_impl>(given);
                         system.spawn<tracker_impl>(options, node);
                         if (at_start) at_start(system, node);
                       }};
  tracker lobby;
};

TEST_CASE_METHOD(newcomer, "blocking calls on a restarted node reach the users of its peers") {
  start();
  SECTION("dispatch") { CHECK(lobby.dispatch("room", number)->actors == 1); }
  SECTION("dispatch_key") { CHECK(lobby.dispatch_key("room", "bob", number)->actors == 1); }
  SECTION("ask") { CHECK(*lobby.ask<std::int32_t>("room", "bob", number) == 7); }
  SECTION("ask_any") { CHECK(*lobby.ask_any<std::int32_t>("room", number) == 7); }
}

TEST_CASE_METHOD(newcomer, "a call with the default timeout succeeds on the first node") {
  start_first();
  CHECK(lobby.dispatch("room", number));
  CHECK(elapsed() >= 4s);
}

TEST_CASE_METHOD(newcomer, "calls that need no peers do not wait behind the query of an actor") {
  start_first();
  spawn("a", [this](actor* self) {
    send_request(self, lobby, list_msg{"room"}).then([](const presences_reply&) {});
  });
  net.advance(0s);
  const auto ada = echo("a");
  CHECK(lobby.track(ada, "room", "ada"));
  CHECK(lobby.update(ada, "room", "ada", {}));
  CHECK(lobby.ask<std::int32_t>("room", "ada", number));
  CHECK(lobby.dispatch_local("room", number));
  const auto held = lobby.track_lease("room", "eve", {}, 5s)->lease;
  CHECK(lobby.renew(held));
  CHECK(lobby.find(held));
  CHECK((lobby.stats() && lobby.replicas() && lobby.why("room", "ada") && lobby.sync()));
  CHECK(lobby.subscribe(on_all(), {.diff = [](std::uint32_t, const diff&) {}}));
  CHECK(code(lobby.dispatch("", number)) == errc::bad_topic);
  CHECK(code(lobby.dispatch_key("room", "", number)) == errc::bad_key);
  CHECK(elapsed() == 0s);
}

TEST_CASE_METHOD(newcomer, "an actor's call of a function does not overtake its held message") {
  start_first();
  spawn("a", [this](actor* self) -> caf::behavior {
    send_request(self, lobby, count_msg{"room"}).then([](const count_reply& /*held*/) {});
    send_request(self, lobby, untrack_actor_msg{self->address()}).then([] {});
    CHECK(lobby.async(track_msg{self->address(), "room", "ada"}, [](const auto& /*reply*/) {}));
    return {[](int /*nothing*/) {}};
  });
  net.advance(6s);
  CHECK(lobby.count("room") == 1);
}

TEST_CASE_METHOD(newcomer, "a first diff comes between its actor's earlier and later calls") {
  GENERATE(false, true) ? start_first() : start();
  const bool is_starting = GENERATE(false, true);
  // On a ready tracker, a follower of several shards starts only when all of them have taken it.
  const auto topics = !is_starting && GENERATE(false, true) ? on_all() : on_topic("room");
  options.name = "late";
  spawn("a", [&](actor* self) -> caf::behavior {
    auto handle = lobby.as_actor();
    if (is_starting) handle = self->system().spawn<tracker_impl>(options);
    const auto count = [&] {
      send_request(self, handle, count_msg{"room"}).then([this](const count_reply& /*reply*/) {
        told.emplace_back("count");
      });
    };
    const own_presence me{self, handle};
    count();
    me.set("room", "ada");
    follow(self, handle, topics);
    count();
    return {[this, me, handle](const diff_msg& first) {
      if (first.shard != lobby.shard_of("room")) return;
      told.emplace_back("diff");
      for (const auto& topic : *first.changes)
        for (const auto& one : topic.joins)
          if (one.key == "ada") told.push_back(one.key);
    }};
  });
  net.advance(6s);
  CHECK(told == strings{"count", "diff", "ada", "count"});
}

TEST_CASE_METHOD(newcomer, "a call to all shards keeps its place while it waits for their start") {
  tracker late;
  const auto user = [&](actor* self, const node_actor& node) -> caf::behavior {
    late = *find_tracker(self->spawn<tracker_impl>(tracker_options{.name = "late"}, node));
    send_request(self, late, count_msg{"room"}).then([](const count_reply& /*held*/) {});
    send_request(self, late, track_msg{self->address(), "room", "ada"})
        .then([this](const track_reply& /*held*/) { told.emplace_back("tracked"); });
    CHECK(late.async(untrack_actor_msg{self->address()}, [](const auto& /*reply*/) {}));
    return {[](int /*nothing*/) {}};
  };
  at_start = [&](caf::actor_system& system, const node_actor& node) {
    const auto ada = system.spawn(user, node);
    system.registry().put(ada.id(), ada);
  };
  start_first();
  net.advance(6s);
  CHECK(told == strings{"tracked"});
  CHECK(late.count("room") == 0);
}

TEST_CASE_METHOD(newcomer, "a node with a fixed port and no seeds waits for its peers") {
  change = [](cluster_options& given) { given.seeds.clear(); };
  SECTION("that dial it") {
    start();
    CHECK(lobby.dispatch("room", number)->actors == 1);
    CHECK(elapsed() < 4s);
  }
  SECTION("and is ready later, even if nobody has asked") {
    start_first();
    net.advance(6s);
    CHECK(lobby.count("room") == 0);
    CHECK(log.count("not_ready") == 0);
  }
  SECTION("until it is alone") {
    start_first();
    CHECK(lobby.async(count_msg{"room"}).get());
    CHECK(elapsed() >= 4s);
  }
}

TEST_CASE_METHOD(newcomer, "a node on port 0 without seeds waits for nothing") {
  change = [](cluster_options& given) {
    given.seeds.clear();
    given.listen = "127.0.0.1:0";
  };
  start_first();
  CHECK(lobby.dispatch("room", number));
  CHECK(lobby.async(topics_msg{}).get());
  CHECK(lobby.subscribe_actor(echo("a"), on_all()));
  CHECK(elapsed() == 0s);
}

TEST_CASE_METHOD(newcomer, "a check with a short alone_after ends the waits") {
  start_first();
  submit(count_msg{"room"});
  for (ready_check check{lobby, {}, 500ms}; !check.missing().empty();) net.advance(20ms);
  CHECK(lobby.dispatch("room", number));
  CHECK(elapsed() < 1s);
  net.advance(0s);
  CHECK(told == strings{"ok"});
}

TEST_CASE_METHOD(newcomer, "a node that cannot get ready refuses requests, and says why") {
  start_rejected();
  const auto sent = lobby.dispatch("room", number);
  REQUIRE(code(sent) == errc::not_delivered);
  CHECK(text_of(sent.error()).contains("refuses this node"));
  CHECK(elapsed() == 4500ms);
}

TEST_CASE_METHOD(newcomer, "what cannot be refused takes place late, and is logged") {
  start_rejected();
  REQUIRE(lobby.track(echo("a"), "room", "ada"));
  compat::anon_send(lobby.as_actor(), dispatch_msg{"room", number});
  std::size_t listed = 0;
  REQUIRE(lobby.subscribe(on_topic("room"),
                          {.state = [&](std::uint32_t, const auto& all) { listed = all.size(); }}));
  net.advance(0s);
  CHECK(elapsed() == 4500ms);
  CHECK(echoes == 1);
  CHECK(listed == 1);
  CHECK(log.count("only to the receivers that are known", "not ready") == 1);
  CHECK(log.count("begins with an incomplete state", "not ready") == 1);
}

TEST_CASE_METHOD(newcomer, "a blocking call whose caller has given up does not take place") {
  start();
  CHECK(code(lobby.with_timeout(50ms).dispatch("room", number)) == errc::timed_out);
  net.advance(10s);
  CHECK(echoes == 0);
}

TEST_CASE_METHOD(newcomer, "a peer that hangs delays no ask to a key that has arrived") {
  start_beside_hung_peer();
  const service<echo_actor> workers{"room"};
  const auto request = [&](const echo_actor& handle, const char* name) {
    spawn("a", [=, this](actor* self) {
      send_request(self, handle, std::int32_t{7}, 1min)
          .then([=, this](std::int32_t) { told.emplace_back(name); },
                [this](const caf::error& why) { told.push_back(to_string(code_of(why))); });
    });
  };
  request(workers.by_key(lobby, "bob"), "by_key");
  request(workers.any(lobby), "any");
  CHECK(lobby.ask<std::int32_t>("room", "bob", number));
  net.advance(500ms);
  CHECK(told == strings{"by_key"});
  net.resume("c");
  net.advance(3s);
  CHECK(told == strings{"by_key", "any"});
}

TEST_CASE_METHOD(newcomer, "a request to a service waits for a tracker that is still starting") {
  spawn("b", [this](actor* self) {
    const auto late = self->system().spawn<tracker_impl>(tracker_options{.name = "late"});
    send_request(self, service<echo_actor>{"room"}.any(late), std::int32_t{7})
        .then([](std::int32_t /*reply*/) {},
              [this, late](const caf::error& why) { told.push_back(text_of(why)); });
  });
  net.advance(1s);
  REQUIRE(told.size() == 1);
  CHECK(told[0].ends_with("no actor is in this topic"));
}

TEST_CASE_METHOD(newcomer, "a worker that retires early still gets the job that was held for it") {
  start();
  spawn("a", [this](actor* self) -> caf::behavior {
    const own_presence me{self, lobby};
    me.set("room", "ada");
    send_request(self, lobby, dispatch_key_msg{"room", "ada", number})
        .then([](const dispatch_reply&) {});
    me.retire([this] { told.emplace_back("retired"); });
    return {[this](std::int32_t) { told.emplace_back("job"); }};
  });
  net.advance(5s);
  CHECK(told == strings{"job", "retired"});
}

TEST_CASE_METHOD(newcomer, "a roster lists the users of the peers, or logs that it cannot") {
  const bool is_rejected = GENERATE(false, true);
  is_rejected ? start_rejected() : start_beside_hung_peer();
  const scoped_roster people{*roster::start(lobby)};
  REQUIRE(elapsed() == 4500ms);
  if (!is_rejected) {
    net.resume("c");
    REQUIRE(on("c").track_lease("room", "eve", {}, 1h));
  }
  CHECK(people->list("room").size() == (is_rejected ? 0 : 2));
  net.advance(0s);
  CHECK(log.count("a list may lack") == (is_rejected ? 1 : 0));
}

TEST_CASE_METHOD(newcomer, "the reply to a ready_msg follows the first states") {
  constexpr std::size_t users = 300;
  options.limits.batch = 8;
  options.limits.max_frame_presences = 8;
  for (std::size_t i = 1; i != users; ++i)
    REQUIRE(on("b").track_lease(std::to_string(i % 5), std::to_string(i), {}, 1h));
  start();
  const bool uses_reader = GENERATE(false, true);
  std::size_t listed = 0;
  std::optional<std::size_t> listed_when_ready;
  spawn("a", [&](actor* self) -> caf::behavior {
    const auto to = uses_reader ? lobby.reader() : caf::actor_cast<reader_actor>(lobby.as_actor());
    send_request(self, to, subscribe_msg{}).then([](const subscribe_reply&) {});
    send_request(self, to, ready_msg{}, 1min).then([&] { listed_when_ready = listed; });
    return {[&](const state_msg& state) { listed += state.presences.size(); },
            [](const diff_msg&) {}};
  });
  net.advance(10s);
  CHECK(listed_when_ready == users);
}

TEST_CASE_METHOD(newcomer, "a stop and a drain end all waits at once") {
  start_first();
  submit(list_msg{"room"});
  const bool drains = GENERATE(false, true);
  REQUIRE((drains ? lobby.drain(5s) : lobby.stop()));
  net.advance(0s);
  CHECK(told == strings{drains ? "not_delivered" : "shutting_down"});
  CHECK(elapsed() == 0s);
}

TEST_CASE_METHOD(newcomer, "a shard that restarts refuses its held calls, and loses no exit") {
  start_first();
  const auto ada = echo("a");
  REQUIRE(lobby.track(ada, "room", "ada"));
  submit(dispatch_msg{"room", number});
  caf::anon_send_exit(ada, caf::exit_reason::kill);
  net.advance(10ms);
  REQUIRE(lobby.count("room") == 1);
  caf::anon_send_exit(lobby.shard_for("room"), caf::exit_reason::kill);
  net.advance(10ms);
  CHECK(told == strings{"not_delivered"});
  CHECK(lobby.count("room") == 0);
}

TEST_CASE_METHOD(newcomer, "a subscription that ends while it is held never begins") {
  start_first();
  spawn("a", [this](actor* self) -> caf::behavior {
    send_request(self, lobby, subscribe_msg{.id = 7}).then([](const subscribe_reply&) {});
    send_request(self, lobby, unsubscribe_msg{7}).then([] {});
    return {[this](const state_msg&) { told.emplace_back("state"); }};
  });
  net.advance(10s);
  CHECK(told.empty());
  CHECK(lobby.stats()->subscriptions == 0);
}

TEST_CASE_METHOD(newcomer, "dispatches that wait beside a hung peer do not overflow a link") {
  int received = 0;
  const auto eve = spawn(
      "b", [&]() -> caf::behavior { return {[&](const std::string& /*text*/) { ++received; }}; });
  REQUIRE(on("b").track(eve, "stream", "eve"));
  options.limits.max_dispatch_backlog /= GENERATE(1U, 4U);
  start_beside_hung_peer();
  net.advance(1s);
  const auto large = caf::make_message(std::string(60'000, 'x'));
  for (int i = 0; i != 400; ++i) { // Together they exceed max_dispatch_backlog.
    compat::anon_send(lobby.as_actor(), dispatch_msg{"stream", large});
    net.advance(10ms);
  }
  net.advance(10s);
  CHECK(received == 400);
}

TEST_CASE_METHOD(newcomer, "held calls take bounded memory, and each gets its reply") {
  start_rejected();
  constexpr std::size_t calls = 1500;
  const auto large = caf::make_message(std::string(60'000, 'x'));
  std::uint64_t most = 0;
  for (std::size_t i = 0; i != calls; ++i) {
    submit(ask_msg{"room", "nobody", large});
    if (i % 50 == 0) most = std::max(most, lobby.stats()->memory_bytes);
  }
  CHECK(most > 60'000'000);
  CHECK(most < 70'000'000);
  net.advance(5s);
  CHECK(told == strings(calls, "not_delivered"));
}

} // namespace
} // namespace early_calls

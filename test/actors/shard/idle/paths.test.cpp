// Which queries an idle shard answers in their sender's thread, and which take its mailbox.
#include "actors/messages/access.hpp"
#include "test/actors/shard/idle/witness.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/support/relay.hpp"

#include <caf/io/broker.hpp>
#include <caf/io/middleman.hpp>

#include <numeric>

namespace idle_tests {
namespace {

enum class path : std::uint8_t { at_once, mailbox };
using counts_ptr = std::shared_ptr<reply_counts>;

path path_of(const counts_ptr& replies) {
  REQUIRE(eventually([&] { return replies->all == 1; }));
  return replies->at_once == 1 ? path::at_once : path::mailbox;
}

/// The same as `async`, but `done` runs in the thread that has the result.
template <class Message, class Done>
void submit(const tracker& to, Message query, Done done) {
  const auto function = actors::access::submit<reply_of<Message>, Message>();
  while_sending([&] { static_cast<void>((to.*function)(std::move(query), done, false)); });
}

template <class Message>
counts_ptr call(const tracker& to, Message query) {
  auto replies = std::make_shared<reply_counts>();
  submit(to, std::move(query), [replies](const auto& /*reply*/) { replies->add(); });
  return replies;
}

/// The shard stays idle afterwards, since nothing but the test sends it messages.
void await_idle(const tracker& lobby) {
  REQUIRE(eventually([&] { return path_of(call(lobby, count_msg{"room"})) == path::at_once; }));
}

/// Returns the body of an actor that sends one query.
template <class Base = caf::event_based_actor, class Message>
auto querying(const tracker_actor& to, Message query, const counts_ptr& replies) {
  return [=](witness<Base>* self) {
    self->on_response = [replies] { replies->add(); };
    while_sending([&] {
      compat::request(self, to, patience, Message{query})
          .then([](const reply_of<Message>& /*reply*/) {}, [](const caf::error& /*why*/) {});
    });
  };
}

struct small_rooms {
  small_rooms() {
    REQUIRE(lobby.track_many(world.idle(), "room", {"a", "b", "c", "d"}));
    for (int i = 0; i < 5; ++i) REQUIRE(lobby.track(world.idle(), "tabs", "a"));
    REQUIRE(lobby.track(world.idle(), "tabs", "b"));
  }
  static tracker_options options() {
    auto result = undisturbed();
    result.limits.batch = 4;
    return result;
  }
  /// `send` gets the counts for the reply to its query.
  template <class Send>
  path path_when_idle(Send send) {
    await_idle(lobby);
    const auto replies = std::make_shared<reply_counts>();
    send(replies);
    return path_of(replies);
  }
  template <class Message>
  void check_path(const Message& query, path wanted) {
    for (const auto& to : {lobby.shard(0), lobby.as_actor()})
      CHECK(path_when_idle([&](auto replies) { world.get().spawn(querying(to, query, replies)); })
            == wanted);
    await_idle(lobby);
    CHECK(path_of(call(lobby, query)) == wanted);
  }

  test_system world;
  tracker lobby = world.started(options());
  const count_msg count{"room"};
};

TEST_CASE_METHOD(small_rooms, "an idle shard answers four queries in their sender's thread") {
  check_path(list_msg{"room"}, path::at_once);
  check_path(list_msg{"empty"}, path::at_once);
  check_path(get_by_key_msg{"tabs", "b"}, path::at_once);
  check_path(count_msg{"tabs"}, path::at_once);
  check_path(page_msg{"room"}, path::at_once);
  check_path(page_msg{"room", "", 0}, path::at_once);
  check_path(why_msg{"room", "a"}, path::mailbox);

  await_idle(lobby);
  const auto to = lobby.shard(0);
  CHECK(ask<presences_reply>(world.get(), to, list_msg{"room"})->presences
        == lobby.list("room").to_vector());
  CHECK(code(ask<page_reply>(world.get(), to, page_msg{"room", "", 0})) == errc::bad_option);
  CHECK(lobby.async(count_msg{"tabs"}).get()->count == 6);
}

TEST_CASE_METHOD(small_rooms, "an idle shard answers blocking and detached actors at once") {
  CHECK(path_when_idle([&](auto replies) {
          world.get().spawn<caf::detached>(querying(lobby.shard(0), count, replies));
        })
        == path::at_once);
  CHECK(path_when_idle([&](auto replies) {
          world.get().spawn([replies, to = lobby.shard(0)](witness<caf::blocking_actor>* self) {
            self->on_response = [replies] { replies->add(); };
            while_sending([&] {
              compat::request(self, to, patience, count_msg{"room"})
                  .receive([](const count_reply& /*reply*/) {}, [](const caf::error& /*why*/) {});
            });
          });
        })
        == path::at_once);
}

TEST_CASE_METHOD(small_rooms, "a query for more than limits.batch presences takes the mailbox") {
  check_path(list_msg{"tabs"}, path::mailbox);
  check_path(get_by_key_msg{"tabs", "a"}, path::mailbox);
  check_path(page_msg{"tabs", "", 1}, path::mailbox);
}

TEST_CASE_METHOD(small_rooms, "the query of a broker takes the mailbox") {
  CHECK(path_when_idle([&](auto replies) {
          world.get().middleman().spawn_broker(
              querying<caf::io::broker>(lobby.shard(0), count, replies));
        })
        == path::mailbox);
}

TEST_CASE_METHOD(small_rooms, "the query of an actor of another node takes the mailbox") {
  test_system other;
  caf::actor sender;
  const auto send = [&](auto replies) {
    sender = other.get().spawn(querying(lobby.shard(0), count, replies));
  };
  CHECK(path_when_idle(send) == path::mailbox);
  // The shard must not refer to that actor when its actor system ends.
  const auto* const block = caf::actor_cast<caf::actor_control_block*>(sender);
  REQUIRE(eventually([&] { return block->strong_refs == 1; }));
}

TEST_CASE_METHOD(small_rooms, "a query takes the mailbox unless its sender's thread delivers it") {
  const auto delegator = world.get().spawn([to = lobby.shard(0)](caf::event_based_actor* self) {
    return caf::behavior{[self, to](count_msg& query) {
      while_sending([&] { static_cast<void>(compat::delegate(self, to, std::move(query))); });
      return caf::delegated<count_reply>{};
    }};
  });
  world.adopt(delegator);
  const auto to = caf::actor_cast<tracker_actor>(delegator);
  CHECK(path_when_idle([&](auto replies) { world.get().spawn(querying(to, count, replies)); })
        == path::mailbox);
  compat::anon_send(lobby.shard(0), count_msg{"room"});
  CHECK(lobby.async(count).get()->count == 4);
}

TEST_CASE_METHOD(small_rooms, "the query of a handler takes the mailbox") {
  std::promise<counts_ptr> sent;
  const auto query = [&](const auto&, const auto&) { sent.set_value(call(lobby, count)); };
  const auto other = world.started(undisturbed("other"), scripted_handler({.info = query}));
  await_idle(lobby);
  REQUIRE(other.async(info_msg{}).get());
  CHECK(path_of(sent.get_future().get()) == path::mailbox);
}

TEST_CASE_METHOD(small_rooms, "a query that the reply to another one causes takes the mailbox") {
  const auto other = world.started(undisturbed("other"));
  for (const auto& next : {lobby, other}) {
    await_idle(lobby);
    await_idle(other);
    counts_ptr inner;
    submit(lobby, count, [&](const auto& /*reply*/) { inner = call(next, count); });
    REQUIRE(inner);
    CHECK(path_of(inner) == path::mailbox);
  }
}

TEST_CASE_METHOD(two_nodes, "in a virtual cluster, each query takes the mailbox") {
  advance(5s);
  const auto replies = std::make_shared<reply_counts>();
  system("a").spawn(querying(a.shard(0), count_msg{"room"}, replies));
  advance(1s);
  CHECK(path_of(replies) == path::mailbox);
}

TEST_CASE("a query waits for the messages before it") {
  std::promise<void> go;
  test_system world;
  const auto lobby = world.started(undisturbed(), blocks_on_info(go));
  await_idle(lobby);
  auto blocked = lobby.async(info_msg{});
  auto tracked = lobby.async(track_msg{world.idle().address(), "room", "ada"});
  auto counted = lobby.async(count_msg{"room"});
  CHECK(counted.wait_for(0s) == std::future_status::timeout);
  go.set_value();
  CHECK(counted.get()->count == 1);
}

TEST_CASE("a shard that is not ready answers no query at once") {
  test_system world;
  const auto began = std::chrono::steady_clock::now();
  const auto silent_seed = "127.0.0.1:" + std::to_string(test::free_port());
  const scoped_node node{
      start_cluster(world.get(), {.node_name = "a", .seeds = {silent_seed}}).value()};
  const auto lobby = world.started(undisturbed(), {}, *node);
  for (int i = 0; i < 20; ++i) {
    std::this_thread::sleep_for(5ms);
    const bool is_answered = call(lobby, count_msg{"room"})->at_once != 0;
    // After that time, the node is ready without its seed.
    if (std::chrono::steady_clock::now() - began < detail::default_alone_after) CHECK(!is_answered);
  }
}

TEST_CASE_METHOD(small_rooms, "the statistics count a query that was answered at once") {
  const auto handled = [&] {
    const auto busy = lobby.stats()->busy;
    return std::accumulate(busy.begin(), busy.end(), std::uint64_t{0});
  };
  const auto before = handled();
  await_idle(lobby);
  for (int i = 0; i < 10'000; ++i) static_cast<void>(call(lobby, count));
  CHECK(handled() - before >= 10'000);
}

TEST_CASE("a query that is answered at once cancels the timeout of init") {
  // On a busy machine, the timeout may come first, or the shard may not be idle yet.
  for (auto timeout = 100ms; timeout < patience; timeout *= 2) {
    std::atomic<bool> has_timed_out{false};
    test_system world;
    const auto began = std::chrono::steady_clock::now();
    const auto lobby = world.started(
        undisturbed(),
        scripted_handler({.init = [=](auto&) { return init_result::ok_with_timeout(timeout); },
                          .info = [&](auto&, auto&) { has_timed_out = true; }}));
    std::this_thread::sleep_for(timeout / 4);
    if (path_of(call(lobby, count_msg{"room"})) == path::mailbox || has_timed_out) continue;
    std::this_thread::sleep_until(began + 2 * timeout);
    CHECK(!has_timed_out);
    return;
  }
  FAIL("the shard was never idle");
}

void query_until(const std::atomic<bool>& is_over, witness<>* self, const tracker& lobby) {
  if (is_over) return;
  while_sending([&] {
    send_request(self, lobby, count_msg{"room"}, patience)
        .then([&is_over, self, lobby](const count_reply&) { query_until(is_over, self, lobby); });
  });
}

/// Each query has a new actor, which CAF runs before those that are waiting.
void relay_until(const std::atomic<bool>& is_over, witness<>* self, const tracker& lobby) {
  if (is_over) return;
  const auto next = [&is_over, lobby, count = self->on_response](witness<>* successor) {
    successor->on_response = count;
    relay_until(is_over, successor, lobby);
  };
  while_sending([&] {
    send_request(self, lobby, count_msg{"room"}, patience).then([self, next](const count_reply&) {
      self->spawn(next);
    });
  });
}

TEST_CASE("actors that query in a loop do not keep the only worker") {
  const auto loop = GENERATE(&query_until, &relay_until);
  std::atomic<bool> is_over{false};
  std::atomic<int> turns{0};
  reply_counts replies;
  config settings;
  compat::set_config(settings, compat::config_key("scheduler.max-threads"), 1);
#if ROLLCALL_CAF_0
  settings.set("scheduler.policy", caf::atom("stealing")); // It is the default of CAF 1.x.
#endif
  caf::actor_system system{settings};
  const scoped_tracker lobby{start_tracker(system, {}, undisturbed()).value()};
  system.spawn([&](witness<>* self) {
    self->on_response = [&] { replies.add(); };
    loop(is_over, self, *lobby);
  });
  for (int i = 1; i <= 20 && turns == i - 1; ++i) {
    // A streak of that many replies shows that the actor has the worker.
    const auto wanted = replies.at_once + 3;
    CHECK(eventually([&] { return replies.at_once >= wanted; }));
    system.spawn([&] { ++turns; });
    CHECK(eventually([&] { return turns == i; }));
  }
  is_over = true;
}

} // namespace
} // namespace idle_tests

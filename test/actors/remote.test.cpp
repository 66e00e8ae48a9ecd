// Queries and subscriptions from another actor system: over a connection of the application, and
// over a link of the cluster.
#include "actors/call.hpp"
#include "test/actors/fixture.hpp"

#include <caf/io/middleman.hpp>

#include <map>

using namespace fixture;

namespace {

template <class Handle>
Handle connect_to(const Handle& actor, test_system& server, test_system& client) {
  const auto port = server.get().middleman().publish(actor, 0, "127.0.0.1");
  REQUIRE(port);
  const auto far = client.get().middleman().remote_actor<Handle>("127.0.0.1", *port);
  REQUIRE(far);
  return *far;
}

/// A subscriber that handles its messages only when the test tells it to.
class remote_listener {
public:
  template <class Handle>
  remote_listener(test_system& system, const Handle& from, std::uint64_t wanted_id = 0)
      : self_(system.get()) {
    rollcall::send_request(self_, from, rollcall::subscribe_msg{.id = wanted_id}, patience)
        .receive([&](const rollcall::subscribe_reply& reply) { id = reply.id; },
                 [](const caf::error& why) { FAIL(rollcall::render(why)); });
  }

  /// Handles messages until its copy has that many presences.
  bool reaches(std::size_t count) {
    for (bool late = false; states == 0 || present.size() != count;) {
      self_->receive(
          [&](const rollcall::state_msg& state) {
            CHECK(state.id == id);
            ++states;
            present.clear();
            for (const auto& one : state.presences) present.insert(one.key);
          },
          [&](const rollcall::diff_msg& change) {
            CHECK(change.id == id);
            ++diffs;
            for (const auto& one : change.changes->at(0).leaves) present.erase(one.key);
            for (const auto& one : change.changes->at(0).joins) present.insert(one.key);
          },
          caf::after(patience) >> [&] { late = true; });
      if (late) return false;
    }
    return true;
  }

  std::uint64_t id = 0;
  std::set<std::string> present;
  int states = 0;
  int diffs = 0;

private:
  caf::scoped_actor self_;
};

bool has_subscriptions(const rollcall::tracker& lobby, std::uint64_t count) {
  return eventually([&] { return lobby.stats()->subscriptions == count; });
}

} // namespace

TEST_CASE("a published reader answers queries, and can neither change nor stop the tracker") {
  test_system server;
  test_system client;
  const auto lobby = server.started({.pool_size = 2});
  REQUIRE(lobby.track(server.idle(), "room", "ada", {{"status", "here"}}));
  const auto far = connect_to(lobby.reader(), server, client);

  const auto untyped = caf::actor_cast<caf::actor>(far);
  CHECK(!ask<rollcall::lease_reply>(client.get(), untyped,
                                    rollcall::track_lease_msg{"room", "eve", {}, 60'000}));
  rollcall::compat::anon_send(untyped, rollcall::stop_msg{});
  caf::anon_send_exit(far, caf::exit_reason::kill);

  const auto listed = ask<rollcall::presences_reply>(client.get(), far, rollcall::list_msg{"room"});
  REQUIRE(listed);
  CHECK(listed->presences == lobby.list("room").to_vector());
  CHECK(ask<rollcall::topics_reply>(client.get(), far, rollcall::topics_msg{})->topics.size() == 1);
  const auto history =
      ask<rollcall::why_reply>(client.get(), far, rollcall::why_msg{"room", "ada"});
  const auto local_history = lobby.why("room", "ada");
  CHECK(to_text(history->story.at(0)) == to_text(local_history->at(0)));
  CHECK(lobby.running());

  const auto near = lobby.reader();
  REQUIRE(lobby.stop());
  CHECK(code(ask<rollcall::count_reply>(server.get(), near, rollcall::count_msg{"room"}))
        == errc::shutting_down);
}

TEST_CASE("a remote subscriber has the same credit as a local one") {
  test_system server;
  test_system client;
  rollcall::tracker_options options;
  options.limits.subscriber_credit = 8;
  const auto lobby = server.started(options);
  REQUIRE(lobby.track_lease("room", "first", {}, 1h));
  {
    auto listener =
        GENERATE(true, false)
            ? std::make_unique<remote_listener>(client, connect_to(lobby.reader(), server, client))
            : std::make_unique<remote_listener>(client,
                                                connect_to(lobby.as_actor(), server, client), 77);
    REQUIRE(listener->reaches(1));
    REQUIRE(lobby.track_lease("room", "second", {}, 1h));
    REQUIRE(listener->reaches(2));
    CHECK(listener->diffs == 1);

    for (int i = 0; i < 100; ++i) REQUIRE(lobby.track_lease("room", std::to_string(i), {}, 1h));
    REQUIRE(listener->reaches(102));
    CHECK(listener->states == 2);
    CHECK(listener->diffs <= 9);
  }
  CHECK(has_subscriptions(lobby, 0)); // it ends with its actor
}

TEST_CASE("a reader ends only the subscriptions that the same process has made") {
  test_system server;
  test_system client;
  test_system stranger;
  const auto lobby = server.started();
  const auto own = lobby.subscribe(rollcall::on_all(), {});
  const auto far = connect_to(lobby.reader(), server, client);
  const remote_listener listener{client, far};
  REQUIRE(has_subscriptions(lobby, 2));

  CHECK(tell(client.get(), far, rollcall::unsubscribe_msg{own->id()}) == errc::none);
  CHECK(tell(stranger.get(), connect_to(lobby.reader(), server, stranger),
             rollcall::unsubscribe_msg{listener.id})
        == errc::none);
  CHECK(ask<rollcall::stats_reply>(client.get(), far, rollcall::stats_msg{})->stats.subscriptions
        == 2);
  CHECK(tell(client.get(), far, rollcall::unsubscribe_msg{listener.id}) == errc::none);
  CHECK(has_subscriptions(lobby, 1));
}

TEST_CASE(
    "a message that cannot be serialized is answered with an error, and spares the connection") {
  test_system server;
  test_system client;
  const auto lobby = server.started();
  const auto far =
      connect_to(GENERATE(true, false) ? lobby.as_actor() : lobby.shard(0), server, client);
  const auto echo = connect_to(server.idle(), server, client);
  const auto local_only = caf::make_message(rollcall::actors::call_msg{});

  CHECK(
      code(ask<rollcall::update_reply>(
          client.get(), far,
          rollcall::update_with_msg{{}, "room", "ada", [](rollcall::meta_view) { return meta{}; }}))
      == errc::cannot_travel);
  CHECK(code(ask<rollcall::dispatch_reply>(client.get(), far,
                                           rollcall::dispatch_msg{"room", local_only}))
        == errc::cannot_travel);
  CHECK(tell(client.get(), far, rollcall::info_msg{local_only}) == errc::cannot_travel);
  CHECK(tell(client.get(), far,
             rollcall::observe_msg{caf::actor_cast<caf::strong_actor_ptr>(client.idle())})
        == errc::not_local);
  CHECK(ask<rollcall::dispatch_reply>(
      client.get(), far, rollcall::dispatch_msg{"room", caf::make_message(std::int32_t{1})}));
  CHECK(ask<rollcall::why_reply>(client.get(), far, rollcall::why_msg{"room", "ada"}));
  CHECK(ask<std::int32_t>(client.get(), echo, std::int32_t{7}).value() == 7);
}

TEST_CASE("a node finds the reader of another node, and large results do not break their link") {
  test_system server;
  test_system client;
  rollcall::cluster_options options{.node_name = "server"};
  options.limits.max_message_bytes = 1024 * 1024;
  const rollcall::scoped_node there{*rollcall::start_cluster(server.get(), options)};
  options.node_name = "client";
  options.seeds = {there->listen()};
  const rollcall::scoped_node here{*rollcall::start_cluster(client.get(), options)};
  const auto lobby = server.started({.name = "lobby"}, {}, *there);

  REQUIRE(eventually([&] { return static_cast<bool>(here->find_reader("server", "lobby")); }));
  CHECK(code(here->find_reader("server", "nothing")) == errc::no_such_tracker);
  CHECK(code(here->find_reader("nobody", "lobby")) == errc::unreachable);
  CHECK(there->find_reader("server", "lobby").value() == lobby.reader());
  const auto far = ask<rollcall::reader_reply>(client.get(), here->as_actor(),
                                               rollcall::find_reader_msg{"server", "lobby"})
                       ->reader;
  notes link_events;
  REQUIRE(here->observe(
      [&](const rollcall::cluster_event& event) { link_events.add(to_string(event.kind)); }));

  remote_listener early{client, far};
  std::vector<std::string> names(100);
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = std::to_string(i);
  REQUIRE(lobby.track_many(server.idle(), "room", names, {{"text", std::string(30'000, 'x')}}));
  CHECK(early.reaches(100)); // a diff of 3 MB
  remote_listener late{client, far};
  CHECK(late.reaches(100)); // a state of 3 MB
  CHECK(late.states == 1);
  CHECK(code(ask<rollcall::presences_reply>(client.get(), far, rollcall::list_msg{"room"}))
        == errc::too_large);
  CHECK(ask<rollcall::count_reply>(client.get(), far, rollcall::count_msg{"room"})->count == 100);
  CHECK(link_events.count("peer_down") == 0);

  REQUIRE(here->stop());
  CHECK(has_subscriptions(lobby, 0));
}

// Queries and subscriptions from another actor system: over a connection of the application, and
// over a link of the cluster.
#include "actors/messages/call.hpp"
#include "actors/tracker/reader.hpp"
#include "test/support/fixture.hpp"

#include <caf/io/middleman.hpp>

#include <array>
#include <atomic>
#include <future>
#include <list>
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

/// Sends many requests at once, and counts their results by error code.
class request_burst {
public:
  explicit request_burst(test_system& system) : system_(system.get()) {}

  template <class Message>
  void send(const rollcall::reader_actor& to, const Message& message, std::size_t count) {
    // Numbered requests avoid CAF's list of open requests, which is slow when it is long.
    const auto receiver = caf::actor_cast<caf::strong_actor_ptr>(to);
    for (std::size_t i = 0; i < count; ++i)
      receiver->get()->enqueue(
          rollcall::compat::make_element(caf::actor_cast<caf::strong_actor_ptr>(sink_),
                                         caf::make_message_id(rollcall::compat::numbered | ++sent_),
                                         Message{message}),
          nullptr);
  }
  bool reaches(errc code, std::size_t count) const {
    return eventually([&] { return (*counts_)[static_cast<std::uint8_t>(code)] == count; });
  }
  ~request_burst() { caf::anon_send_exit(sink_, caf::exit_reason::kill); }

private:
  using counts = std::array<std::atomic<std::size_t>, 256>;
  struct response_counter : caf::event_based_actor {
    response_counter(caf::actor_config& cfg, std::shared_ptr<counts> to)
        : caf::event_based_actor(cfg), counted(std::move(to)) {}
    caf::behavior make_behavior() override {
      return {[](std::int32_t) {}};
    }
    using caf::event_based_actor::enqueue;
    rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr element,
                                       rollcall::compat::executor* caller) override {
      if (!element->mid.is_response())
        return caf::event_based_actor::enqueue(std::move(element), caller);
      auto& content = element->content();
      const bool failed = content.match_elements<caf::error>();
      const auto code = failed ? code_of(content.get_as<caf::error>(0)) : errc::none;
      if (!failed || code != errc::none) ++(*counted)[static_cast<std::uint8_t>(code)];
      return rollcall::compat::enqueued(true);
    }
    std::shared_ptr<counts> counted;
  };

  caf::actor_system& system_;
  std::shared_ptr<counts> counts_ = std::make_shared<counts>();
  caf::actor sink_ = system_.spawn<response_counter>(counts_);
  std::uint64_t sent_ = 0;
};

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
  const rollcall::scoped_subscription observer{*here->observe(
      [&](const rollcall::cluster_event& event) { link_events.add(to_string(event.kind)); })};

  remote_listener early{client, far};
  std::vector<std::string> names(100);
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = std::to_string(i);
  REQUIRE(lobby.track_many(server.idle(), "room", names, {{"text", std::string(30'000, 'x')}}));
  CHECK(early.reaches(100)); // a diff of 3 MB
  remote_listener late{client, far};
  CHECK(late.reaches(100)); // a state of 3 MB
  CHECK(late.states == 1);
  // The reply to a `ready_msg` marks the end of a state that comes in pieces.
  std::promise<std::size_t> complete;
  client.adopt(client.get().spawn([&](caf::event_based_actor* self) -> caf::behavior {
    const auto keys = std::make_shared<std::size_t>(0);
    rollcall::send_request(self, far, rollcall::subscribe_msg{.first_and_last = true}, patience)
        .then([](const rollcall::subscribe_reply&) {});
    return {[&, self, keys](const rollcall::state_msg& state) {
              *keys = state.presences.size();
              rollcall::send_request(self, far, rollcall::ready_msg{}, patience).then([&, keys] {
                complete.set_value(*keys);
              });
            },
            [keys](const rollcall::diff_msg& piece) {
              for (const auto& one : piece.changes->at(0).joins) *keys += one.first ? 1 : 0;
            }};
  }));
  CHECK(complete.get_future().get() == 100);
  CHECK(code(ask<rollcall::presences_reply>(client.get(), far, rollcall::list_msg{"room"}))
        == errc::too_large);
  CHECK(ask<rollcall::count_reply>(client.get(), far, rollcall::count_msg{"room"})->count == 100);
  CHECK(link_events.count("peer_down") == 0);

  REQUIRE(here->stop());
  CHECK(has_subscriptions(lobby, 0));
  CHECK(exit_reason_of(far));
  CHECK(code(ask<rollcall::count_reply>(client.get(), far, rollcall::count_msg{"room"}))
        == errc::unreachable);
}

TEST_CASE("a link that reaches max_remote_actors says so") {
  std::atomic<bool> reported{false};
  test_system server;
  test_system client;
  rollcall::cluster_options options{.node_name = "server"};
  options.limits.max_remote_actors = 16;
  const rollcall::scoped_node there{*rollcall::start_cluster(server.get(), options)};
  const rollcall::scoped_node here{
      *rollcall::start_cluster(client.get(), {.node_name = "client", .seeds = {there->listen()}})};
  server.started({.name = "lobby"}, {}, *there);
  REQUIRE(there->observe([&](const rollcall::cluster_event& event) {
    if (event.text.contains("max_remote_actors")) reported = true;
  }));
  REQUIRE(eventually([&] { return static_cast<bool>(here->find_reader("server", "lobby")); }));
  const auto far = *here->find_reader("server", "lobby");
  std::list<caf::scoped_actor> askers;
  while (askers.size() < 16)
    rollcall::compat::send(askers.emplace_back(client.get()), far, rollcall::count_msg{"room"});
  CHECK(eventually([&] { return reported.load(); }));
}

TEST_CASE("many large replies and states at once do not overflow the write queue of a link") {
  test_system server;
  test_system client;
  rollcall::cluster_options options{.node_name = "server"};
  options.limits.max_write_queue = 2 * 1024 * 1024;
  options.timeouts.silence = 10min; // The client stops reading for a while.
  const rollcall::scoped_node there{*rollcall::start_cluster(server.get(), options)};
  options.node_name = "client";
  options.seeds = {there->listen()};
  const rollcall::scoped_node here{*rollcall::start_cluster(client.get(), options)};
  std::promise<void> go;
  const auto lobby = server.started({.name = "lobby"}, blocks_on_info(go), *there);
  std::vector<std::string> names(20);
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = std::to_string(i);
  REQUIRE(lobby.track_many(server.idle(), "room", names, {{"text", std::string(30'000, 'x')}}));
  REQUIRE(eventually([&] { return static_cast<bool>(here->find_reader("server", "lobby")); }));
  const auto far = *here->find_reader("server", "lobby");
  notes link_events;
  const rollcall::scoped_subscription observer{*there->observe(
      [&](const rollcall::cluster_event& event) { link_events.add(to_string(event.kind)); })};

  // 24 MB of replies and 12 MB of states, which is far more than the sockets buffer.
  constexpr std::size_t queries = 40;
  constexpr std::size_t subscribers = 20;
  rollcall::compat::anon_send(lobby.shard(0), rollcall::info_msg{});
  request_burst burst{client};
  burst.send(far, rollcall::list_msg{"room"}, queries);
  std::atomic<std::size_t> states{0};
  for (std::size_t i = 0; i < subscribers; ++i) {
    const auto listener = client.get().spawn([&states]() -> caf::behavior {
      return {[&states](const rollcall::state_msg& state) {
        if (state.presences.size() == 20) ++states;
      }};
    });
    client.adopt(listener);
    burst.send(far, rollcall::subscribe_msg{caf::actor_cast<caf::strong_actor_ptr>(listener)}, 1);
  }
  // The reader answers this itself, so all requests have arrived afterwards.
  CHECK(tell(client.get(), far, rollcall::unsubscribe_msg{}) == errc::none);
  std::promise<void> read_again;
  client.get().middleman().backend().post(
      [paused = read_again.get_future().share()] { paused.wait(); });
  go.set_value();
  CHECK(has_subscriptions(lobby, subscribers));
  std::this_thread::sleep_for(200ms);
  read_again.set_value();
  CHECK(burst.reaches(errc::none, queries + subscribers));
  CHECK(eventually([&] { return states == subscribers; }));
  CHECK(link_events.count("peer_down") == 0);
}

TEST_CASE("a reader refuses queries beyond its limit, and answers all others") {
  test_system system;
  std::promise<void> go;
  const auto lobby = system.started({}, blocks_on_info(go));
  rollcall::compat::anon_send(lobby.shard(0), rollcall::info_msg{});
  test_system client;
  request_burst burst{client};
  burst.send(connect_to(lobby.reader(), system, client), rollcall::count_msg{"room"},
             rollcall::actors::reader::max_open_queries + 3);
  CHECK(burst.reaches(errc::limit_reached, 3));
  go.set_value();
  CHECK(burst.reaches(errc::none, rollcall::actors::reader::max_open_queries));
  CHECK(ask<rollcall::count_reply>(system.get(), lobby.reader(), rollcall::count_msg{"room"}));
}

TEST_CASE("a reader refuses subscriptions beyond max_subscriptions, until one has ended") {
  test_system server;
  test_system client;
  rollcall::tracker_options options;
  options.limits.max_subscriptions = 2;
  const auto lobby = server.started(options);
  const auto far = connect_to(lobby.reader(), server, client);
  const remote_listener first{client, far};
  const remote_listener second{client, far};
  const auto refused = ask<rollcall::subscribe_reply>(client.get(), far, rollcall::subscribe_msg{});
  REQUIRE(code(refused) == errc::limit_reached);
  CHECK(rollcall::text_of(refused.error()).contains("max_subscriptions"));
  REQUIRE(tell(client.get(), far, rollcall::unsubscribe_msg{first.id}) == errc::none);
  CHECK(remote_listener{client, far}.reaches(0));
}

TEST_CASE("a query to a local reader keeps its place among the sender's other requests") {
  test_system system;
  const auto lobby = system.started();
  const caf::scoped_actor self{system.get()};
  for (std::uint64_t i = 0; i < 100; ++i) {
    rollcall::compat::send(self, lobby.reader(), rollcall::count_msg{"room"});
    REQUIRE(lobby.track_lease("room", "ada", {}, 1h));
    self->receive([i](const rollcall::count_reply& reply) { REQUIRE(reply.count == i); });
  }
}

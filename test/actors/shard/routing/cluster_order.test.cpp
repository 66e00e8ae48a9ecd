// Dispatches that do not overtake tracks, and syncs, between nodes. Cases about threads use
// loopback.
#include "actors/messages/access.hpp"
#include "actors/shard/shard_drains.hpp"
#include "actors/state/node_state.hpp"
#include "base/platform.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>

#include <atomic>

using namespace fixture;

namespace {

using node_names = std::vector<std::string>;

/// A node whose shards flush only their first change by themselves.
struct unflushed_node {
  static rollcall::tracker_options never_flush() {
    return {
        .pool_size = 4, .broadcast_period = 10min, .permdown_period = 24h, .flush_interval = 1h};
  }

  explicit unflushed_node(const std::string& name, const unflushed_node* seed = nullptr,
                          rollcall::handler_factory handler = {}) {
    rollcall::cluster_options settings{.node_name = name, .listen = "127.0.0.1:0"};
    settings.timeouts.silence = patience;
    if (seed != nullptr) settings.seeds = {seed->node.listen()};
    const auto started = rollcall::start_cluster(system.get(), settings);
    REQUIRE(started);
    node = *started;
    lobby = system.started(never_flush(), std::move(handler), node);
    REQUIRE(rollcall::wait_until_ready(lobby, node, patience));
  }

  ~unflushed_node() { static_cast<void>(node.stop()); }

  rollcall::sync_reply sync(rollcall::millis limit = patience) const {
    const auto reply = lobby.sync(limit);
    REQUIRE(reply);
    return *reply;
  }

  /// Tracks an actor in "service" that notes how many presences each topic that it is sent has.
  void serve(notes& log) {
    const auto service = system.get().spawn([here = lobby, &log]() -> caf::behavior {
      return {[here, &log](const std::string& topic) {
        log.add(topic + " " + std::to_string(here.count(topic)));
      }};
    });
    system.adopt(service);
    REQUIRE(lobby.track(service, "service", "one"));
    REQUIRE(sync().synced.size() == 1);
  }

  std::string topic_in_other_shard() const {
    std::string topic = "inbox";
    while (lobby.shard_of(topic) == lobby.shard_of("service")) topic += "x";
    return topic;
  }

  test_system system;
  rollcall::cluster_node node;
  rollcall::tracker lobby;
};

struct unflushed_nodes : virtual_nodes {
  rollcall::tracker lobby(std::string_view name) {
    auto result = started(name, unflushed_node::never_flush());
    REQUIRE(rollcall::wait_until_ready(result, node(name), patience));
    return result;
  }
};

} // namespace

TEST_CASE("a dispatch does not overtake an acknowledged track in any shard") {
  notes log;
  unflushed_node a{"a"};
  unflushed_node b{"b", &a};
  b.serve(log);
  const auto client = a.system.idle();
  std::vector<std::string> expected;
  for (int i = 0; i < 200; ++i) {
    const auto topic = "inbox:" + std::to_string(i);
    REQUIRE(a.lobby.track(client, topic, "me"));
    REQUIRE(a.lobby.dispatch("service", caf::make_message(topic)));
    expected.push_back(topic + " 1");
  }
  REQUIRE(eventually([&] { return log.get().size() == expected.size(); }));
  CHECK(log.get() == expected);
}

TEST_CASE("a dispatch waits for a busy shard of the receiver, but not forever") {
  notes log;
  notice_kinds notices;
  std::promise<void> go;
  unflushed_node a{"a"};
  unflushed_node b{"b", &a, blocks_on_info(go)};
  b.serve(log);
  const auto topic = b.topic_in_other_shard();
  rollcall::compat::anon_send(b.lobby.shard_for(topic), rollcall::info_msg{});
  CHECK(a.lobby.track(a.system.idle(), topic, "me"));
  CHECK(a.lobby.dispatch("service", caf::make_message(topic)));
  SECTION("the shard continues") {
    std::this_thread::sleep_for(100ms); // A message that is not held would be delivered now.
    go.set_value();
    CHECK(eventually([&] { return !log.get().empty(); }));
    CHECK(log.count(topic + " 1") == 1);
  }
  SECTION("the shard hangs") {
    CHECK(eventually([&] { return log.count(topic + " 0") == 1; }));
    CHECK(eventually([&] { return notices.count("message_early") == 1; }));
    go.set_value();
  }
}

TEST_CASE("a dispatch from handle_diff does not overtake the join of that diff") {
  notes log;
  const auto announce = [](const rollcall::handler_context& here, const rollcall::diff& changes) {
    if (changes[0].topic == "service" || changes[0].joins.empty()) return;
    rollcall::compat::anon_send(
        here.tracker->as_actor(),
        rollcall::dispatch_msg{"service", caf::make_message(changes[0].topic)});
    std::this_thread::sleep_for(200ms); // A message that is not held would be delivered now.
  };
  unflushed_node a{"a", nullptr, scripted_handler({.diff = announce})};
  unflushed_node b{"b", &a};
  b.serve(log);
  const auto topic = a.topic_in_other_shard();
  REQUIRE(a.lobby.track(a.system.idle(), topic, "me"));
  REQUIRE(eventually([&] { return !log.get().empty(); }));
  CHECK(log.get().front() == topic + " 1");
}

TEST_CASE("a link takes dispatches of all sizes up to its backlog, and counts each one beyond") {
  notes sizes;
  notice_kinds notices;
  unflushed_node a{"a"};
  unflushed_node b{"b", &a};
  const auto sink = b.system.get().spawn([&sizes]() -> caf::behavior {
    return {[&sizes](const std::string& text) { sizes.add(std::to_string(text.size())); }};
  });
  b.system.adopt(sink);
  REQUIRE(b.lobby.track(sink, "jobs", "sink"));
  for (int i = 0; i < 32; ++i) REQUIRE(a.lobby.track_lease(std::to_string(i), "stamp", {}, 1h));
  REQUIRE(a.sync().synced.size() == 1);

  // The receiver acknowledges nothing while its network thread is blocked.
  std::promise<void> go;
  std::promise<void> blocked;
  b.system.get().middleman().backend().post([&blocked, resume = go.get_future().share()] {
    blocked.set_value();
    resume.wait();
  });
  blocked.get_future().wait();
  std::vector<std::future<rollcall::expected<rollcall::dispatch_reply>>> replies;
  std::vector<std::string> expected;
  for (int i = 0; i < 18; ++i)
    for (const std::size_t size : {1'048'000U, 4U, 5U}) {
      replies.push_back(
          a.lobby.async(rollcall::dispatch_msg{"jobs", caf::make_message(std::string(size, 'x'))}));
      if (i < 16 || size < 10) expected.push_back(std::to_string(size));
    }
  std::size_t sent = 0;
  for (auto& reply : replies) {
    const auto result = code(reply.get());
    CHECK((result == errc::none || result == errc::not_delivered));
    sent += result == errc::none ? 1U : 0U;
  }
  go.set_value();
  CHECK(sent == expected.size());
  CHECK(a.lobby.stats()->dispatches_unsent == 2);
  CHECK(
      eventually([&] { return sizes.get().size() == sent && notices.count("message_lost") == 1; }));
  CHECK(sizes.get() == expected);
}

TEST_CASE("the endpoint gets the next free thread, however many shards wait for one") {
  std::atomic<unsigned> entered{0};
  std::atomic<unsigned> released{0};
  const auto wait_for_release = [&](const auto&, const auto&) {
    for (const auto mine = entered++; mine >= released;) std::this_thread::sleep_for(1ms);
  };
  unflushed_node a{"a"};
  const auto threads = std::max(4U, static_cast<unsigned>(rollcall::platform::usable_cpus()));
  const auto shards = threads + 8;
  const auto busy = a.system.started({.name = "busy", .pool_size = shards},
                                     scripted_handler({.info = wait_for_release}), a.node);
  rollcall::compat::anon_send(busy.as_actor(), rollcall::info_msg{});
  CHECK(eventually([&] { return entered == threads; }));
  caf::scoped_actor self{a.system.get()};
  auto request =
      rollcall::compat::request(self, rollcall::actors::access::state_of(a.node)->endpoint,
                                patience, rollcall::cluster::get_peers{});
  released = 1;
  bool answered = false;
  // NOLINTNEXTLINE(performance-move-const-arg): CAF 1.x requires an rvalue
  std::move(request).receive([&](const rollcall::cluster::peer_list&) { answered = true; },
                             [](const caf::error&) {});
  released = shards;
  CHECK(answered);
}

TEST_CASE("a sync names a peer of which one shard does not respond") {
  std::promise<void> go;
  const unflushed_node a{"a"};
  const unflushed_node b{"b", &a, blocks_on_info(go)};
  rollcall::compat::anon_send(b.lobby.shard(2), rollcall::info_msg{});
  const auto reply = a.lobby.sync(200ms);
  go.set_value();
  REQUIRE(reply);
  CHECK(reply->timed_out == node_names{"b"});
  CHECK(reply->synced.empty());
  CHECK(a.sync(rollcall::millis::max()).synced == node_names{"b"});
}

TEST_CASE("a shard's restart hides no presence of a peer, and loses no message") {
  notes log;
  notes diffs;
  notes states;
  std::atomic<bool> holds_init{false};
  unflushed_node a{"a"};
  unflushed_node b{
      "b", &a,
      scripted_handler({.init =
                            [&](auto&) {
                              while (holds_init) std::this_thread::sleep_for(1ms);
                              return rollcall::init_result::ok();
                            },
                        .diff = [&](auto&, auto& changes) { diffs.add(brief(changes)); }})};
  a.serve(log);
  b.serve(log);
  REQUIRE(b.lobby.subscribe(rollcall::on_topic("service"), {.state = [&](auto, const auto& all) {
                              states.add(std::to_string(all.size()));
                            }}));
  REQUIRE(eventually([&] { return states.count("2") == 1; }));
  const auto shard = caf::actor_cast<caf::actor>(b.lobby.shard_for("service"));
  holds_init = true;
  caf::anon_send_exit(shard, caf::exit_reason::kill);
  static_cast<void>(exit_reason_of(shard));
  const auto message = caf::make_message(std::string{"service"});
  auto sent = b.lobby.async(rollcall::dispatch_msg{"service", message});
  auto list = b.lobby.async(rollcall::list_msg{"service"});
  CHECK(a.lobby.dispatch("service", message));
  holds_init = false;
  CHECK(sent.get().value().nodes == 2);
  CHECK(list.get().value().presences.size() == 2);
  CHECK(eventually([&] { return log.count("service 2") == 4 && states.count("2") == 2; }));
  CHECK(diffs.count("+one") == 4);
}

TEST_CASE("handlers that block all their threads do not stall the node's links") {
  std::atomic<bool> blocks{true};
  std::atomic<int> blocked{0};
  unflushed_node a{"a"};
  const auto stuck = a.system.started({.name = "stuck", .pool_size = 256},
                                      scripted_handler({.info = [&](auto&, auto&) {
                                        for (++blocked; blocks;) std::this_thread::sleep_for(5ms);
                                      }}));
  for (std::size_t i = 0; i < stuck.pool_size(); ++i)
    rollcall::compat::anon_send(stuck.shard(i), rollcall::info_msg{});
  CHECK(eventually([&] { return blocked >= 4; }));
  test_system other;
  const auto b = rollcall::start_cluster(
      other.get(), {.node_name = "b", .listen = "127.0.0.1:0", .seeds = {a.node.listen()}});
  CHECK(eventually([&] {
    return b && b->peers() && !b->peers()->empty()
           && b->peers()->front().state == rollcall::peer_state::up;
  }));
  blocks = false;
  CHECK((b && b->stop()));
}

TEST_CASE("a subscriber that starts while a leave waits for a message gets its presence first") {
  notes log;
  notes seen;
  std::promise<void> go;
  unflushed_node a{"a"};
  unflushed_node b{"b", &a, blocks_on_info(go)};
  const auto visitor = a.system.idle();
  REQUIRE(a.lobby.track(visitor, "service", "visitor"));
  b.serve(log);
  const auto topic = b.topic_in_other_shard();
  rollcall::compat::anon_send(b.lobby.shard_for(topic), rollcall::info_msg{});
  CHECK(a.lobby.track(visitor, topic, "me"));
  CHECK(a.lobby.dispatch("service", caf::make_message(topic)));
  CHECK(a.lobby.untrack(visitor, "service", "visitor"));
  CHECK(a.lobby.dispatch("service", caf::make_message(topic)));
  CHECK(eventually([&] { return b.lobby.count("service") == 1; }));
  std::atomic<std::size_t> known{0};
  const auto feed = b.lobby.subscribe(rollcall::on_topic("service"),
                                      {[&](auto, const auto& all) { known = all.size(); },
                                       [&](auto, const rollcall::diff& changes) {
                                         known -= changes[0].leaves.size();
                                         seen.add(brief(changes));
                                       }});
  go.set_value();
  b.sync();
  CHECK(b.lobby.track(b.system.idle(), "service", "last"));
  CHECK(eventually([&] { return seen.count("+last") == 1; }));
  CHECK(known == 1);
  feed->cancel();
}

TEST_CASE_METHOD(unflushed_nodes, "after a sync, both nodes list what either had acknowledged") {
  const auto a = lobby("a");
  CHECK(a.sync().value().synced.empty());
  const auto b = lobby("b");
  const auto ada = idle("a");
  const auto bob = idle("b");
  for (std::size_t i = 1; i <= 40; ++i) {
    const auto topic = "room:" + std::to_string(i);
    REQUIRE(a.track(ada, topic, "ada"));
    REQUIRE(b.track(bob, topic, "bob"));
    REQUIRE(a.sync().value().synced == node_names{"b"});
    CHECK(a.count_presences() == 2 * i);
    CHECK(b.count_presences() == 2 * i);
  }
}

TEST_CASE_METHOD(unflushed_nodes, "a sync waits for exactly the peers that run the tracker") {
  const auto a = lobby("a");
  const auto first = started("a", {.name = "games"});
  REQUIRE(first.track(idle("a"), "chess", "ada"));
  const auto b = lobby("b");
  const auto alone = first.sync(patience);
  REQUIRE(alone);
  CHECK((alone->synced.empty() && alone->timed_out.empty()));
  // This tracker has not heard from its peer yet.
  const auto second = started("b", {.name = "games"});
  REQUIRE(second.sync(patience));
  CHECK(second.count("chess") == 1);
}

TEST_CASE_METHOD(unflushed_nodes, "an open sync fails when its tracker stops") {
  const auto a = lobby("a");
  const auto b = lobby("b");
  REQUIRE(node("b").block("a"));
  auto result = errc::none;
  REQUIRE(a.async(rollcall::sync_msg{60'000}, [&](const auto& reply) { result = code(reply); }));
  CHECK(a.sync(100ms).value().timed_out == node_names{"b"});
  CHECK(a.stop());
  advance(0s);
  CHECK(result == errc::shutting_down);
}

TEST_CASE_METHOD(unflushed_nodes,
                 "a new node lists the drained presences of its peers until they have moved") {
  using rollcall::hosting::missing_drained;
  const auto a = lobby("a");
  {
    const auto old = lobby("b");
    REQUIRE(old.track(idle("b"), "room", "ada"));
    REQUIRE(old.drain(1h));
    REQUIRE(old.sync().value().synced.size() == 1);
    REQUIRE(old.graceful_permdown());
    stop("b");
    start("b");
  }
  // The actors of that node are gone, so no message is lost.
  REQUIRE(run_until([&] { return a.replicas()->size() == a.pool_size(); }));
  REQUIRE(run_until(
      [&] { return a.dispatch("room", caf::make_message(std::string{"hi"}))->nodes == 0; }));
  CHECK(a.stats()->dispatches_unsent == 0);
  const auto b = lobby("b");
  CHECK(run_until([&] { return missing_drained(b).empty(); }));
  CHECK(keys(b.list("room")) == "ada");
  REQUIRE(a.track(idle("a"), "room", "ada"));
  REQUIRE(a.sync().value().synced.size() == 1);
  CHECK(b.list("room").to_vector().at(0).who.replica.name == "a");
  CHECK(b.count("room") == 1);
}

TEST_CASE_METHOD(
    unflushed_nodes,
    "an observer that comes after a shard's restart learns of the peers of all shards") {
  notes events;
  const auto a = lobby("a");
  const auto b = lobby("b");
  const auto shard = caf::actor_cast<caf::actor>(b.shard_for("room"));
  caf::anon_send_exit(shard, caf::exit_reason::kill);
  advance(0s);
  REQUIRE(b.async(rollcall::list_msg{"room"}).get());
  REQUIRE(b.observe(
      [&](const rollcall::tracker_event& event) { events.add(rollcall::to_string(event.kind)); }));
  CHECK(run_until([&] { return events.count("replica_up") == 4; }));
}

// The end of nodes: by `stop`, by a killed endpoint, with their scope, and without any handle left.
#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <atomic>
#include <future>

using namespace fixture;
using rollcall::cluster_event;
using rollcall::cluster_event_kind;
using rollcall::cluster_node;

namespace {

/// An actor system that stops nothing by itself, unlike `test_system`.
struct bare_system {
  rollcall::config cfg;
  caf::actor_system system{cfg};
};

cluster_node started_node(caf::actor_system& system, rollcall::cluster_options options) {
  auto x = rollcall::start_cluster(system, std::move(options));
  if (!x) FAIL(rollcall::render(x.error()));
  return *x;
}

bool linked(const cluster_node& node, const std::string& to) {
  const auto peers = node.peers();
  return peers && std::any_of(peers->begin(), peers->end(), [&](const auto& x) {
           return x.name == to && x.state == rollcall::peer_state::up;
         });
}

caf::actor endpoint_of(const cluster_node& node) {
  const std::lock_guard guard{rollcall::actors::access::state_of(node)->mutex};
  return rollcall::actors::access::state_of(node)->endpoint;
}

/// Records all notices during its lifetime.
struct notice_notes : notes {
  notice_notes() {
    rollcall::send_notices_to([this](const rollcall::notice& x) {
      add(x.what + " " + x.node + "/" + x.tracker);
      texts.add(x.text);
    });
  }
  ~notice_notes() { rollcall::send_notices_to(nullptr); }
  notes texts;
};

} // namespace

TEST_CASE("a second node in one actor system is refused, until the first has stopped") {
  bare_system x;
  auto a = started_node(x.system, {.node_name = "a"});
  const auto again = rollcall::start_cluster(x.system, {.node_name = "b"});
  REQUIRE_FALSE(again);
  CHECK(code(again) == errc::cluster_exists);
  REQUIRE(a.stop());
  auto b = started_node(x.system, {.node_name = "b"});
  CHECK(b.stop());
}

TEST_CASE("start_tracker refuses a node of another actor system, and one that has stopped") {
  bare_system x, y;
  auto a = started_node(x.system, {.node_name = "a"});
  CHECK(code(rollcall::start_tracker(y.system, {}, {}, a)) == errc::other_system);
  REQUIRE(a.stop());
  CHECK(code(rollcall::start_tracker(x.system, {}, {}, a)) == errc::shutting_down);
}

// A callback that had cancelled its own subscription was not waited for.
TEST_CASE("the stop of a node waits for a callback that has ended its subscription") {
  bare_system one, two;
  auto a = started_node(one.system, {.node_name = "a"});
  rollcall::subscription all;
  std::atomic<bool> cancelled{false}, over{false};
  auto watching = a.observe([&](const cluster_event& e) {
    if (e.kind != cluster_event_kind::peer_up) return;
    all.cancel();
    cancelled = true;
    std::this_thread::sleep_for(200ms);
    over = true;
  });
  REQUIRE(watching);
  all = *watching;
  auto b = started_node(two.system, {.node_name = "b", .seeds = {a.listen()}});
  REQUIRE(eventually([&] { return cancelled.load(); }));
  CHECK(a.stop());
  CHECK(over);
  CHECK(b.stop());
}

// With max_unfinished = 0 the first incoming connection took an element of an empty list.
TEST_CASE("start_cluster refuses limits that are out of their bounds") {
  bare_system x;
  rollcall::cluster_options options{.node_name = "a"};
  options.limits.max_unfinished = 0;
  CHECK(code(rollcall::start_cluster(x.system, options)) == errc::bad_option);
  options.limits = {};
  options.limits.max_message_bytes = 1000;
  CHECK(code(rollcall::start_cluster(x.system, options)) == errc::bad_option);
}

TEST_CASE("start_tracker refuses frames that do not fit into the messages of its node") {
  bare_system x;
  auto a = started_node(x.system, {.node_name = "a"});
  rollcall::tracker_options options;
  options.limits.max_frame_bytes = 4 * 1024 * 1024;
  CHECK(code(rollcall::start_tracker(x.system, {}, options, a)) == errc::bad_option);
  options.limits.max_frame_bytes = 2 * 1024 * 1024;
  auto t = rollcall::start_tracker(x.system, {}, options, a);
  REQUIRE(t);
  CHECK(t->stop());
  CHECK(a.stop());
}

TEST_CASE("a killed endpoint is reported and restarted, and its trackers work again") {
  notice_notes told;
  notes events;
  bare_system one, two;
  auto a = started_node(one.system, {.node_name = "a"});
  auto b = started_node(two.system, {.node_name = "b", .seeds = {a.listen()}});
  rollcall::tracker_options options;
  options.broadcast_period = 100ms;
  auto ta = rollcall::start_tracker(one.system, {}, options, a);
  auto tb = rollcall::start_tracker(two.system, {}, options, b);
  REQUIRE(ta);
  REQUIRE(tb);
  REQUIRE(a.observe([&](const cluster_event& e) {
    events.add(to_string(e.kind) + (e.kind == cluster_event_kind::warning ? "" : " " + e.node));
  }));
  auto ada = one.system.spawn(
      [](caf::event_based_actor*) -> caf::behavior { return {[](std::int32_t i) { return i; }}; });
  REQUIRE(ta->track(ada, "room", "ada"));
  REQUIRE(eventually([&] { return tb->count("room") == 1; }));
  const auto port = a.listen();
  caf::anon_send_exit(endpoint_of(a), caf::exit_reason::kill);
  CHECK(eventually([&] { return events.count("warning") == 1; }));
  CHECK(eventually([&] { return linked(a, "b") && linked(b, "a"); }));
  CHECK(eventually([&] { return told.count("endpoint_restarted a/") == 1; }));
  CHECK(a.listen() == port);
  REQUIRE(ta->track(ada, "room", "again"));
  CHECK(eventually([&] { return tb->count("room") == 2; }));
  CHECK(a.stats());
  caf::anon_send_exit(ada, caf::exit_reason::kill);
  REQUIRE(ta->stop());
  REQUIRE(tb->stop());
  REQUIRE(a.stop());
  REQUIRE(b.stop());
}

TEST_CASE("a node whose endpoint is killed again and again ends with an error") {
  notice_notes told;
  std::atomic<bool> fatal{false};
  bare_system one;
  auto a = started_node(one.system, {.node_name = "a"});
  REQUIRE(a.observe([&](const cluster_event& e) {
    if (e.kind == cluster_event_kind::fatal && e.code == errc::endpoint_failed) fatal = true;
  }));
  for (int i = 0; i < 4; ++i) {
    caf::actor endpoint;
    REQUIRE(eventually([&] { return (endpoint = endpoint_of(a)) != nullptr; }));
    caf::anon_send_exit(endpoint, caf::exit_reason::kill);
    REQUIRE(eventually([&] { return endpoint_of(a) != endpoint; }));
  }
  CHECK(eventually([&] { return fatal.load(); }));
  CHECK(code(a.peers()) == errc::endpoint_failed);
  CHECK(code(a.stats()) == errc::endpoint_failed);
  CHECK(code(rollcall::start_tracker(one.system, {}, {}, a)) == errc::endpoint_failed);
  CHECK(eventually([&] { return told.count("endpoint_failed a/") == 1; }));
  CHECK(a.stop());
}

TEST_CASE("scoped values end trackers and nodes, in any order, also after an exception") {
  for (const bool tracker_first : {true, false}) {
    try {
      bare_system x;
      auto a = started_node(x.system, {.node_name = "a"});
      rollcall::scoped_tracker outer;
      const rollcall::scoped_node node{a};
      rollcall::scoped_tracker inner;
      auto& t = tracker_first ? outer : inner; // ends after the node, or before it
      auto started = rollcall::start_tracker(x.system, {}, {}, a);
      REQUIRE(started);
      t = rollcall::scoped_tracker{*started};
      CHECK(t->running());
      throw std::runtime_error{"unwinds"};
    } catch (const std::runtime_error& e) {
      CHECK(std::string{e.what()} == "unwinds");
    }
  }
}

TEST_CASE("a notice reports a running tracker or node to which no handle is left") {
  notice_notes told;
  bare_system x;
  {
    auto a = started_node(x.system, {.node_name = "a"});
    REQUIRE(rollcall::start_tracker(x.system, {}, {.name = "lobby"}, a));
  }
  CHECK(eventually([&] { return told.count("forgotten a/lobby") == 1; }));
  CHECK(eventually([&] { return told.count("forgotten a/") == 1; }));
  REQUIRE(rollcall::find_tracker(x.system, "lobby")->stop());
  auto node = rollcall::actors::nodes::find(x.system); // not in the public interface
  REQUIRE(node);
  CHECK(rollcall::actors::access::make_node(node).stop());
}

TEST_CASE("an actor system waits for a started tracker until it is stopped") {
  std::future<bool> kept_running;
  {
    bare_system x;
    kept_running = std::async(std::launch::async, [lobby = *rollcall::start_tracker(x.system, {})] {
      std::this_thread::sleep_for(300ms);
      return lobby.running() && lobby.with_timeout(patience).stop();
    });
  }
  CHECK(kept_running.get());
}

TEST_CASE_METHOD(
    virtual_nodes,
    "an observer of a node can cancel itself, and stays active if its subscription is dropped") {
  int heard = 0;
  int kept = 0;
  rollcall::subscription mine;
  mine = node("a").observe([&](const cluster_event&) {
    ++heard;
    mine.cancel();
  }).value();
  REQUIRE(node("a").observe([&](const cluster_event& e) {
    kept += e.kind == cluster_event_kind::peer_up || e.kind == cluster_event_kind::peer_down;
  }));
  const auto b = node("b");
  REQUIRE(run_until([&] { return kept >= 1; }));
  REQUIRE(b.stop());
  REQUIRE(run_until([&] { return kept >= 2; }));
  CHECK(heard == 1);
}

TEST_CASE_METHOD(virtual_nodes,
                 "the first observer of a node gets the events that happened before it was added") {
  const std::string nobody = "127.0.0.1:4001";
  const auto b = started_node(system("b"), {.node_name = "b", .seeds = {nobody}});
  advance(10s);
  for (const int wanted : {1, 0}) {
    int told = 0;
    const auto feed = b.observe([&](const cluster_event& e) { told += e.address == nobody; });
    advance(0s);
    feed.value().cancel();
    CHECK(told == wanted);
  }
}

TEST_CASE_METHOD(virtual_nodes,
                 "peers and start_tracker return name_in_use on a node whose name is taken") {
  const notice_notes told;
  const auto a = node("a");
  advance(1s);
  const auto b = started_node(system("b"), {.node_name = "a", .seeds = {a.listen()}});
  CHECK(run_until([&] { return code(b.peers()) == errc::name_in_use; }));
  CHECK(code(rollcall::start_tracker(system("b"), {}, {}, b)) == errc::name_in_use);
  CHECK(run_until([&] { return told.count("name_in_use a/") == 1; }));
  CHECK(a.peers());
  CHECK(b.stop());
}

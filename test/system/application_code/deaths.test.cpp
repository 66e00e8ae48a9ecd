// Each of rollcall's actors dies in turn. actors/README.md says who notices that.
#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/tracker_state.hpp"
#include "test/system/application_code/scene.hpp"

namespace application_code {
namespace {

/// An exit message would not do, since several of these actors ignore it or stop in order.
void crash(const caf::actor& actor) {
  REQUIRE(actor);
  actors::post(actor, [] { throw std::runtime_error{"a test has made this actor fail"}; });
  wait_for_exit(actor);
}

void kill(const caf::actor& actor) {
  REQUIRE(actor);
  caf::anon_send_exit(actor, caf::exit_reason::kill);
  wait_for_exit(actor);
}

caf::actor endpoint_of(const cluster_node& node) {
  const auto& state = actors::access::state_of(node);
  const std::lock_guard guard{state->mutex};
  return state->endpoint;
}

caf::actor broker_of(const cluster_node& node) {
  const auto& state = actors::access::state_of(node);
  const std::lock_guard guard{state->mutex};
  return caf::actor_cast<caf::actor>(state->broker);
}

/// Checks that a change and a request cross the link in both directions.
void check_linked(scene& at) {
  REQUIRE(at.a.lobby.track(at.ann, "hall", "ann"));
  CHECK(eventually([&] { return at.b.lobby.count("hall") == 1; }));
  CHECK(eventually([&] {
    return at.a.lobby.ask<reading>("room", "target", caf::make_message(reading{}))
           && at.b.lobby.ask<reading>("room", "ann", caf::make_message(reading{}));
  }));
}

TEST_CASE("a node whose endpoint or broker dies gets its links back") {
  const auto actor_of = GENERATE(&endpoint_of, &broker_of);
  scene at;
  kill(actor_of(at.a.node));
  CHECK(eventually([&] { return at.log.has("endpoint_restarted"); }));
  check_linked(at);
}

TEST_CASE("a node whose broker keeps dying ends its trackers with a reason") {
  scene at;
  const auto actor = at.a.lobby.as_actor();
  caf::actor last;
  for (int deaths = 0; deaths < 4; ++deaths) {
    REQUIRE(eventually([&] { return broker_of(at.a.node) && broker_of(at.a.node) != last; }));
    kill(last = broker_of(at.a.node));
  }
  CHECK(code_of(exit_reason_of(actor)) == errc::endpoint_failed);
}

TEST_CASE("a node whose actor dies ends its trackers with a reason") {
  scene at;
  const auto actor = at.a.lobby.as_actor();
  crash(caf::actor_cast<caf::actor>(at.a.node.as_actor()));
  CHECK(code_of(exit_reason_of(actor)) == errc::endpoint_failed);
  CHECK(eventually([&] { return at.b.node.stats()->links_up == 0; }));
}

TEST_CASE("a tracker whose actor dies stops its shards, and logs that") {
  scene at;
  const auto shard = at.a.lobby.shard(0);
  crash(caf::actor_cast<caf::actor>(at.a.lobby.as_actor()));
  wait_for_exit(shard);
  CHECK(!at.a.lobby.running());
  CHECK(eventually([&] { return at.log.has("tracker_failed"); }));
}

TEST_CASE("a shard that dies is restarted with its presences") {
  scene at;
  crash(caf::actor_cast<caf::actor>(at.a.lobby.shard_for("room")));
  REQUIRE(eventually([&] { return at.log.has("shard_restarted"); }));
  at.expected_restarts = 1;
  at.judge();
}

TEST_CASE("a reader that dies is restarted for the next client") {
  scene at;
  const auto find = [&] {
    const auto found =
        ask<reader_reply>(at.b.system, at.b.node.as_actor(), find_reader_msg{"a", "lobby"});
    REQUIRE(found);
    return found->reader;
  };
  const auto first = find();
  crash(caf::actor_cast<caf::actor>(at.a.lobby.reader()));
  CHECK(exit_reason_of(first) != caf::error{});
  CHECK(eventually([&] { return at.log.has("reader has exited"); }));
  CHECK(ask<count_reply>(at.b.system, find(), count_msg{"room"}));
  at.judge();
}

TEST_CASE("the death of a subscription's actor is logged") {
  scene at;
  auto& workers = actors::access::state_of(at.a.lobby)->workers();
  crash(workers.spawn(at.a.system, {}, nullptr).actor);
  CHECK(eventually([&] { return at.log.has("callback_failed", "subscribe again"); }));
  at.judge();
}

} // namespace
} // namespace application_code

// The feed of a shard, with a real table and a real subscriber.
#include "actors/subscriptions/subscriber_feed.hpp"

#include "crdt/store.hpp"
#include "test/support/fixture.hpp"

using namespace fixture;

namespace {

struct feed_world {
  feed_world() { feed.open(state.table()); }

  bool subscribe(std::uint64_t id) {
    const auto claim = std::make_shared<rollcall::actors::subscription_claim>();
    claim->id = id;
    claim->state = rollcall::actors::subscription_claim::status::confirmed;
    return feed.add(
               {id, reader->address(), rollcall::selection::topic, "room", false, {}, {}, claim})
           && feed.settle(id);
  }
  /// Returns true if the feed wanted the change.
  bool track(const std::string& key, std::string_view topic = "room") {
    rollcall::crdt::changes changes;
    REQUIRE(state.track(topic, key, 7, data.bytes(), changes) == errc::none);
    state.publish();
    if (!feed.wants(changes)) return false;
    diffs.build(state.table(), changes, nullptr);
    feed.send_diff(diffs.take(), 0ms);
    return true;
  }
  /// Returns what the subscriber has received since the last call, as in "1:state(2) 1:+ada ".
  std::string received() {
    rollcall::compat::anon_send(caf::actor_cast<caf::actor>(reader), std::string{"end"});
    std::string text;
    for (bool more = true; more;)
      reader->receive(
          [&](const rollcall::state_msg& x) {
            text += std::to_string(x.id) + ":state(" + std::to_string(x.presences.size()) + ") ";
          },
          [&](const rollcall::diff_msg& x) {
            text += std::to_string(x.id) + ":" + brief(*x.changes) + " ";
          },
          [&](const std::string&) { more = false; });
    return text;
  }

  const rollcall::limits limits = [] {
    rollcall::limits x;
    x.batch = 4;
    x.subscriber_credit = 3;
    return x;
  }();
  const meta data{};
  test_system system;
  caf::scoped_actor self{system.get()}, reader{system.get()};
  rollcall::crdt::store state{{"here", {1, 1}}, limits};
  rollcall::actors::diff_builder diffs;
  rollcall::actors::subscription_table subscriptions;
  rollcall::actors::long_copies copies;
  int wake_ups = 0;
  rollcall::actors::subscriber_feed feed{*self.ptr(),   0,      limits,
                                         subscriptions, copies, [this] { ++wake_ups; }};
};

} // namespace

TEST_CASE_METHOD(feed_world, "feed: a subscriber gets the state, then the diffs of its topic") {
  CHECK_FALSE(track("ada"));
  REQUIRE(subscribe(1));
  CHECK_FALSE(subscribe(1));
  CHECK(track("bob"));
  CHECK_FALSE(track("eve", "elsewhere"));
  feed.remove(1);
  CHECK_FALSE(track("zoe"));
  CHECK(received() == "1:state(1) 1:+bob ");
}

TEST_CASE_METHOD(feed_world, "feed: without credit, the state replaces the missed diffs") {
  REQUIRE(subscribe(1));
  for (const auto* key : {"a", "b", "c", "d"}) track(key);
  CHECK(received() == "1:state(0) 1:+a 1:+b ");
  CHECK(feed.collect_ack(1));
  CHECK_FALSE(feed.collect_ack(2));
  CHECK(feed.take_acks(0ms).empty());
  CHECK(feed.collect_ack(3));
  REQUIRE(feed.take_acks(0ms) == std::vector<std::uint64_t>{1});
  feed.resync(1);
  CHECK(received() == "1:state(4) ");
  CHECK(feed.resyncs() == 1);
}

TEST_CASE_METHOD(feed_world, "feed: diffs wait behind a large state that is copied in pieces") {
  for (const auto* key : {"a", "b", "c", "d", "e"}) track(key);
  REQUIRE(subscribe(1));
  copies.step(limits.batch);
  track("late");
  CHECK(received().empty());
  copies.step(limits.batch);
  CHECK(received() == "1:state(5) 1:+late ");
}

TEST_CASE_METHOD(feed_world, "feed: no state is copied for a subscriber that has left") {
  for (const auto* key : {"a", "b", "c", "d", "e"}) track(key);
  for (std::uint64_t id = 1; id <= 100; ++id) REQUIRE(subscribe(id));
  copies.step(1);
  for (std::uint64_t id = 1; id <= 100; ++id)
    if (id != 50) feed.remove(id);
  copies.step(5);
  CHECK(copies.empty());
  CHECK(received() == "50:state(5) ");
}

TEST_CASE_METHOD(feed_world, "feed: the feed of a restarted shard starts with the state") {
  REQUIRE(subscribe(1));
  for (const auto* key : {"a", "b", "c"}) track(key); // This uses up the credit.
  received();
  rollcall::actors::subscriber_feed next{*self.ptr(), 0, limits, subscriptions, copies, [] {}};
  next.open(state.table());
  CHECK(received() == "1:state(3) ");
  CHECK(subscriptions.find(1)->credit.messages() == 1);
}

TEST_CASE_METHOD(feed_world,
                 "feed: a first state is sent however many diffs come during its copy") {
  for (int i = 0; i < 5; ++i) track(std::to_string(i));
  REQUIRE(subscribe(1));
  for (int i = 5; i < 20; ++i) track(std::to_string(i));
  copies.step(5);
  CHECK(received() == "1:state(5) ");
  CHECK(feed.collect_ack(1));
  REQUIRE(feed.take_acks(0ms) == std::vector<std::uint64_t>{1});
  feed.resync(1);
  for (int i = 20; i < 60; ++i) track(std::to_string(i)); // The copy waits for its turn.
  copies.step(1);
  track("late");
  copies.step(60);
  CHECK(received() == "1:state(60) 1:+late ");
}

TEST_CASE_METHOD(feed_world, "feed: the backlog is that of the slowest subscriber") {
  REQUIRE(subscribe(1));
  REQUIRE(subscribe(2));
  for (const auto* key : {"a", "b", "skipped"}) track(key);
  CHECK(feed.take_backlog().diffs == 2);
  feed.collect_ack(3);
  feed.take_acks(40ms);
  CHECK(feed.take_backlog().wait == 40ms);
  CHECK(feed.take_backlog().diffs == 0);
}

TEST_CASE_METHOD(feed_world, "feed: a subscriber that keeps up does not wake the shard") {
  REQUIRE(subscribe(1));
  for (std::uint64_t number = 1; number <= 10; ++number) {
    const bool is_state = number == 1;
    CHECK(feed.collect_ack(number) == is_state);
    track(std::to_string(number));
    CHECK(received().ends_with("1:+" + std::to_string(number) + " "));
  }
  CHECK(wake_ups == 0);
  track("backlog");
  CHECK(feed.collect_ack(11));
  CHECK_FALSE(feed.collect_ack(12));
  track("caught up");
  CHECK_FALSE(feed.collect_ack(13));
}

TEST_CASE_METHOD(feed_world, "feed: a resync is due although a diff has taken the last response") {
  REQUIRE(subscribe(1));
  for (const auto* key : {"a", "b", "skipped"}) track(key);
  CHECK(feed.collect_ack(1));
  feed.collect_ack(2);
  feed.collect_ack(3);
  track("also skipped");
  CHECK(feed.take_acks(0ms) == std::vector<std::uint64_t>{1});
}

TEST_CASE("feed: a response that has arrived just before it is awaited wakes the shard") {
  rollcall::actors::answer_box responses;
  CHECK_FALSE(responses.add(1));
  CHECK(responses.set_awaited(true));
  CHECK_FALSE(responses.add(2));
  CHECK(responses.take().size() == 2);
}

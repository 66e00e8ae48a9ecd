// The bounds of the followers' batch. test/system/virtual/crowds.test.cpp checks its order.
#include "actors/subscriptions/follower_batch.hpp"

#include "crdt/store.hpp"
#include "test/support/fixture.hpp"

using namespace fixture;

namespace {

/// One actor follows a room, and has had its first diff.
struct followed_room {
  followed_room() {
    feed.open(state.table());
    followers.open(state.table(), {});
    followers.set_ready();
    follow();
    batch.end();
    REQUIRE(joins_by_diff() == "0 ");
  }

  void follow(std::uint64_t own_id = 0) {
    const auto claim = std::make_shared<rollcall::actors::subscription_claim>();
    const auto id = subscriptions.size() + 1;
    claim->id = own_id == 0 ? id : own_id;
    struct handle final : rollcall::actors::follower_handle {
      void fail(const caf::error& /*why*/) override {}
    };
    claim->follower = std::make_shared<handle>();
    claim->state = rollcall::actors::subscription_claim::status::confirmed;
    feed.add({id, reader->address(), rollcall::selection::topic, "room", false, {}, {}, claim});
    feed.settle(id);
    followers.start(*subscriptions.find(id));
  }
  void join(const std::string& key) {
    feed.send_diff(std::make_shared<const rollcall::diff>(diff_of(key)), 0ms,
                   [this](auto& group, const auto& part) { followers.add(group, part); });
    batch.end_if_full();
  }
  static rollcall::diff diff_of(const std::string& key) {
    const rollcall::presence user{"room", key, {}, {}, {}, rollcall::ref{}};
    return {{"room", {rollcall::join{user}}, {}}};
  }
  /// Returns the number of joins in each diff since the last call.
  std::string joins_by_diff() {
    std::string text;
    for (bool more = true; more;)
      reader->receive(
          [&](const rollcall::diff_msg& x) {
            text += std::to_string(x.changes->empty() ? 0 : x.changes->front().joins.size()) + " ";
          },
          caf::after(0s) >> [&] { more = false; });
    return text;
  }

  rollcall::limits limits = [] {
    rollcall::limits x;
    x.batch = 0; // Even a single follower is a crowd.
    x.subscriber_credit = 16;
    x.subscriber_credit_bytes = 12 * rollcall::actors::memory_of(diff_of("a"));
    return x;
  }();
  test_system system;
  caf::scoped_actor shard{system.get()}, reader{system.get()};
  rollcall::crdt::store state{{"here", {1, 1}}, limits};
  rollcall::actors::subscription_table subscriptions;
  rollcall::actors::long_copies copies;
  rollcall::actors::subscriber_feed feed{*shard.ptr(), 0, limits, subscriptions, copies, [] {}};
  rollcall::actors::follower_feed followers{feed, limits, subscriptions, copies, [](auto) {}};
  rollcall::actors::follower_batch batch{limits, feed, followers};
};

} // namespace

TEST_CASE_METHOD(followed_room, "follower_batch: it is due 25 ms after its first message began") {
  for (const auto began : {1s, 2s}) {
    follow();
    CHECK_FALSE(batch.must_end(began, began + 10ms));
    CHECK_FALSE(batch.must_end(began + 10ms, began + 25ms));
    CHECK(batch.must_end(began + 25ms, began + 26ms));
    batch.end();
  }
}

TEST_CASE_METHOD(followed_room, "follower_batch: the last to fall behind catches up first, once") {
  while (subscriptions.size() < 3) follow();
  batch.end();
  const auto is_behind = [&](std::uint64_t id) { return subscriptions.find(id)->missed_from != 0; };
  const auto fall_behind = [&](std::uint64_t id) {
    auto& who = *subscriptions.find(id);
    who.credit.sent(limits.subscriber_credit_bytes);
    join("a");
    batch.end();
    REQUIRE(is_behind(id));
    followers.catch_up(who);
  };
  for (const auto id : {1U, 2U, 3U}) fall_behind(id);
  followers.serve();
  CHECK((is_behind(1) && is_behind(2) && !is_behind(3)));
  fall_behind(3);
  for (const auto id : {2U, 1U, 3U}) {
    CHECK(is_behind(id));
    followers.serve();
    CHECK_FALSE(is_behind(id));
  }
}

TEST_CASE_METHOD(followed_room, "follower_batch: it lasts longer for many followers") {
  while (subscriptions.size() < 1500) follow();
  CHECK_FALSE(batch.must_end(0ms, 30ms));
  CHECK(batch.must_end(30ms, 31ms));
}

TEST_CASE_METHOD(followed_room, "follower_batch: a diff takes at most a quarter of the credit") {
  for (const auto* key : {"a", "b", "c"}) join(key);
  CHECK(joins_by_diff().empty());
  join("d");
  CHECK(joins_by_diff() == "3 1 ");
}

TEST_CASE_METHOD(followed_room, "follower_batch: it ends before its diffs use up the credit") {
  const auto nothing = std::make_shared<const rollcall::diff>();
  auto& who = *subscriptions.find(1);
  const bool is_in_log = GENERATE(false, true);
  join("a");
  int held = 0;
  for (; followers.has_unsent(); ++held) {
    followers.cut("room");
    is_in_log ? followers.add(*who.group, nothing) : feed.send_anyway(who, nothing, 0);
    batch.end_if_full();
  }
  CHECK(held == 5);
  CHECK(joins_by_diff() == "1 0 0 0 0 0 ");
}

TEST_CASE_METHOD(followed_room, "follower_batch: output divides a log at 1,024 places at most") {
  const auto nothing = std::make_shared<const rollcall::diff>();
  const bool divides = GENERATE(false, true);
  int held = 0;
  for (bool is_sent = false; !is_sent && held < 2000; ++held) {
    followers.add(*subscriptions.find(1)->group, nothing);
    batch.send_message(divides ? reader->id() : shard->id(), [&is_sent] { is_sent = true; });
  }
  CHECK(held == (divides ? 1025 : 2000));
}

TEST_CASE_METHOD(followed_room, "follower_batch: no first diff is older than the call of follow") {
  const bool has_waited = GENERATE(false, true);
  const auto id = rollcall::actors::next_subscription_key();
  follow(); // Its first diff is the one that the next follower may share.
  batch.end();
  join("a");
  follow(has_waited ? id : rollcall::actors::next_subscription_key());
  batch.send_message(reader->id(), [] {});
  batch.end();
  CHECK(joins_by_diff() == (has_waited ? "0 1 1 0 1 " : "0 1 1 0 "));
}

TEST_CASE_METHOD(followed_room, "follower_batch: a starved process merges as many messages") {
  const auto length_at = [&](std::chrono::microseconds each) {
    join("a");
    int count = 1;
    while (!batch.must_end((count - 1) * each, count * each)) ++count;
    batch.end_and_serve();
    return count;
  };
  CHECK(length_at(4us) == 6251);
  CHECK(length_at(40us) == 6250);
  CHECK(length_at(100ms) == 3); // Nobody waits for thousands of calls of a slow handler.
}

TEST_CASE_METHOD(followed_room,
                 "follower_batch: a burst makes a crowd, however slow its diffs are") {
  limits.batch = 1;
  join("a");
  REQUIRE(batch.must_end(0ms, 30ms));
  batch.end_and_serve();
  for (const auto* key : {"b", "c"}) join(key);
  batch.end_and_serve();
  join("d");
  CHECK(joins_by_diff() == "1 2 1 ");
}

TEST_CASE_METHOD(followed_room, "follower_batch: a query's reply follows the diffs of others") {
  join("a");
  batch.before_message(caf::actor_cast<caf::strong_actor_ptr>(shard));
  std::string before_reply;
  batch.in_order<rollcall::count_reply>([&](const auto&) { before_reply = joins_by_diff(); })(
      rollcall::count_reply{});
  join("b");
  batch.end();
  CHECK(before_reply == "2 ");
}

TEST_CASE_METHOD(followed_room, "follower_batch: lists with large metas fill the queue sooner") {
  join("a");
  batch.before_message(caf::actor_cast<caf::strong_actor_ptr>(shard));
  rollcall::presences_reply slides;
  slides.presences.resize(20);
  for (auto& one : slides.presences) one.meta = {{"image", std::string(50'000, 'x')}};
  int held = 0;
  for (bool is_sent = false; !is_sent && held < 100; ++held)
    batch.in_order<rollcall::presences_reply>([&](const auto&) { is_sent = true; })(slides);
  CHECK(held == 17); // Each has a million bytes, and the queue takes 16 MiB.
}

TEST_CASE_METHOD(followed_room,
                 "follower_batch: a full queue ends it, and keeps a sender's order") {
  join("a");
  int in_order = 0;
  for (int i = 0; i < 65'536; ++i) {
    if (i == 65'535) CHECK(in_order == 0);
    batch.send_message(i == 0 ? reader->id() : shard->id(), [&, i] { in_order += in_order == i; });
  }
  CHECK(in_order == 65'536);
  CHECK(joins_by_diff() == "1 ");
}

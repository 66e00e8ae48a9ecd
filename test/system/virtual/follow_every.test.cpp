// What a follower with an interval gets, and when. test/system/virtual/runs/crowds.cpp judges such
// followers under faults.
#include "test/actors/service/puppet.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <deque>
#include <set>

namespace virtual_intervals {
namespace {

using namespace fixture;
using namespace rollcall;

struct spectator {
  caf::actor actor;
  caf::event_based_actor* self = nullptr;
  std::string log; ///< Each entry begins with its time in ms.
  std::vector<std::shared_ptr<const diff>> diffs;

  std::string news() { return std::exchange(log, {}); }
  /// It reads nothing for that long, since it cannot reply to itself while it waits.
  void stall(caf::timespan duration) const { compat::anon_send(actor, duration); }
};

struct stadium : two_nodes {
  explicit stadium(const limits& bounds = {}) : two_nodes({.name = "lobby", .limits = bounds}) {
    advance(5s);
    zero = now();
  }

  spectator& add_spectator() {
    auto& one = spectators.emplace_back();
    one.actor = system("a").spawn([this, &one](caf::event_based_actor* self) -> caf::behavior {
      const auto note = [this, &one](const std::string& text) {
        one.log += std::to_string((now() - zero) / 1ms) + " " + text + ";";
      };
      one.self = self;
      compat::set_exit_handler(
          self, [note](const caf::exit_msg& exit) { note(to_string(code_of(exit.reason))); });
      return {[note, &one](const diff_msg& diff) {
                note(with_markers(*diff.changes));
                one.diffs.push_back(diff.changes);
              },
              [note](const std::string& text) { note(text); },
              [note](const count_reply& reply) { note("counted " + std::to_string(reply.keys)); },
              [](const page_reply&) {},
              [](const track_reply&) {},
              [self](caf::timespan duration) {
                send_request(self, caf::actor{self}, true, duration)
                    .await([] {}, [](const caf::error& /*timeout*/) {});
              },
              [](bool) {}};
    });
    advance(0ms);
    return one;
  }
  spectator& add_follower(millis interval = 100ms) {
    auto& one = add_spectator();
    follow_every(one.self, a, on_topic("room"), interval);
    advance(0ms);
    return one;
  }
  void at(millis time) { advance(zero + time - now()); }

  template <class Message>
  void send(Message message, const caf::actor& from = nullptr) const {
    a.shard(0)->enqueue(compat::make_element(caf::actor_cast<caf::strong_actor_ptr>(from),
                                             caf::make_message_id(), std::move(message)),
                        nullptr);
  }
  void enter(const std::string& key) const { send(track_msg{host.address(), "room", key}); }
  void change(const std::string& key) const { send(update_msg{host.address(), "room", key, {}}); }
  void depart(const std::string& key) const { send(untrack_msg{host.address(), "room", key}); }

  caf::actor host = idle("a");
  decltype(std::declval<virtual_nodes>().now()) zero{};
  std::deque<spectator> spectators;
};

TEST_CASE_METHOD(stadium,
                 "follow_every: one diff has the net changes of an interval, of all nodes") {
  enter("old");
  auto& ada = add_follower();
  at(10ms);
  enter("guest");
  change("old");
  REQUIRE(b.track(idle("b"), "room", "remote"));
  at(50ms);
  change("old");
  depart("guest");
  at(1s);
  CHECK(ada.news() == "0 +old!;100 -old:updated +old +remote!;");
  CHECK(ada.diffs[1]->at(0).joins[0].prev_ref == ada.diffs[0]->at(0).joins[0].ref);
}

TEST_CASE_METHOD(stadium, "follow_every: a change after a quiet interval is sent at once") {
  auto& ada = add_follower();
  at(130ms);
  enter("a");
  at(140ms);
  enter("b");
  at(1s);
  CHECK(ada.news() == "0 empty;130 +a!;230 +b!;");
}

TEST_CASE_METHOD(stadium, "follow_every: an interval whose changes cancel out ends with a diff") {
  auto& ada = add_follower();
  at(50ms);
  enter("guest");
  send(count_msg{"room"}, ada.actor);
  depart("guest");
  at(1s);
  CHECK(ada.news() == "0 empty;50 counted 1;100 empty;");
}

TEST_CASE("follow_every: a stop sends the pending diff, also to a follower without credit") {
  stadium room{{.subscriber_credit = 1}};
  auto& ada = room.add_follower();
  const bool is_slow = GENERATE(false, true);
  if (is_slow) ada.stall(500ms);
  room.enter("a");
  room.at(110ms);
  room.enter("b");
  room.at(120ms);
  REQUIRE(room.a.stop());
  room.at(1s);
  REQUIRE(ada.diffs.size() == 3);
  CHECK(with_markers(*ada.diffs[2]) == "+b!");
  if (!is_slow) CHECK(ada.news() == "0 empty;100 +a!;120 +b!;120 shutting_down;");
}

TEST_CASE_METHOD(stadium,
                 "follow_every: many intervals are rounded up to a few, which share diffs") {
  for (auto interval = 1001ms; interval <= 2000ms; interval += 9ms) add_follower(interval);
  at(10s);
  enter("a");
  at(10'001ms);
  enter("b");
  at(20s);
  std::set<const diff*> last_diffs;
  for (const auto& one : spectators) last_diffs.insert(one.diffs.back().get());
  CHECK(last_diffs.size() == 3);
  CHECK(spectators.front().log.ends_with("10000 +a!;11200 +b!;"));
  CHECK(spectators.back().log.ends_with("10000 +a!;12000 +b!;"));
}

TEST_CASE_METHOD(stadium, "follow_every: followers with the same interval share their diffs") {
  auto& ada = add_follower();
  at(10ms);
  auto& bob = add_follower();
  auto& eve = add_follower();
  auto& slow = add_follower(300ms);
  enter("a");
  at(150ms);
  enter("b");
  at(1s);
  CHECK(ada.news() == "0 empty;100 +a!;200 +b!;");
  CHECK(bob.news() == "100 +a!;200 +b!;");
  CHECK(slow.news() == "10 empty;310 +a! +b!;");
  CHECK(bob.diffs == eve.diffs);
  CHECK(ada.diffs.back() == bob.diffs.back());
}

TEST_CASE_METHOD(stadium, "follow_every: no reply and no message waits for its diff") {
  auto& ada = add_follower();
  at(10ms);
  send(track_msg{ada.actor.address(), "room", "ada"}, ada.actor);
  send(dispatch_msg{"room", caf::make_message("hi")});
  send(count_msg{"room"}, ada.actor);
  auto& bob = add_follower();
  send(count_msg{"room"}, bob.actor);
  at(1s);
  CHECK(ada.news() == "0 empty;10 hi;10 counted 1;100 +ada!;");
  CHECK(bob.news() == "10 counted 1;100 +ada!;");
}

TEST_CASE("follow_every: entrants who query their own room get no further diff for it") {
  stadium room{{.batch = 256}};
  const bool reads_page = GENERATE(false, true);
  for (int i = 0; i < 200; ++i) room.add_spectator();
  for (const auto& one : room.spectators) {
    follow_every(one.self, room.a, on_topic("room"), 100ms);
    room.enter(std::to_string(one.actor.id()));
    reads_page ? room.send(page_msg{"room", {}, 5}, one.actor)
               : room.send(count_msg{"room"}, one.actor);
  }
  room.at(1s);
  for (const auto& one : room.spectators) CHECK(one.diffs.size() <= 2);
}

TEST_CASE("follow_every: a plain follower in the same room gets the same as without it") {
  const auto plain_log = [](int others) {
    stadium room{{.batch = 4}};
    auto& ada = room.add_spectator();
    follow(ada.self, room.a, on_topic("room"));
    for (int i = 0; i < others; ++i) room.add_follower();
    room.send(track_msg{ada.actor.address(), "room", "ada"});
    for (const auto* key : {"d", "c", "b", "a"}) {
      room.enter(key);
      room.change("d");
      if (key[0] == 'a') room.send(dispatch_key_msg{"room", "ada", caf::make_message("hi")});
    }
    room.at(1s);
    return ada.news();
  };
  CHECK(plain_log(20) == plain_log(0));
}

TEST_CASE("follow_every: a follower without credit gets what it has missed in its next turn") {
  stadium room{{.subscriber_credit = 1}};
  auto& ada = room.add_follower();
  auto& bob = room.add_follower();
  room.at(500ms);
  ada.news();
  ada.stall(250ms);
  for (const auto* key : {"a", "b", "c", "d"}) {
    room.enter(key);
    room.advance(90ms);
  }
  room.at(2s);
  CHECK(ada.news() == "750 +a!;800 +b! +c! +d!;");
  CHECK(bob.news() == "100 empty;500 +a!;600 +b!;700 +c!;800 +d!;");
}

TEST_CASE("follow_every: a first diff that is copied in pieces is the only diff of its interval") {
  stadium room{{.batch = 1}};
  for (const auto* key : {"a", "b", "c", "d", "e"}) room.enter(key);
  auto& ada = room.add_spectator();
  follow_every(ada.self, room.a, on_topic("room"), 100ms);
  // Each of these follows a piece of the copy.
  const std::function<void(int)> update = [&](int left) {
    room.change("a");
    if (left != 0)
      REQUIRE(room.a.async(count_msg{"room"}, [&, left](const auto&) { update(left - 1); }));
  };
  update(20);
  room.at(1s);
  CHECK(ada.news() == "0 +a! +b! +c! +d! +e!;100 -a:updated +a;");
}

TEST_CASE_METHOD(stadium,
                 "follow_every: a restart of the shard loses nothing, and keeps the pace") {
  enter("old");
  auto& ada = add_follower(1s);
  at(10ms);
  auto& bob = add_follower(1s);
  enter("new");
  crash_later(a.shard(0));
  at(3s);
  CHECK(ada.news() == "0 +old!;1000 -old:moved +new! +old;");
  CHECK(bob.news() == "1000 +new! +old!;");
}

TEST_CASE_METHOD(stadium, "follow_every: nothing follows a cancel") {
  auto& ada = add_spectator();
  auto diffs = follow_every(ada.self, a, on_topic("room"), 100ms);
  at(10ms);
  enter("a");
  at(20ms);
  diffs.cancel();
  at(1s);
  CHECK(ada.news() == "0 empty;");
  CHECK(a.stats()->subscriptions == 0);
}

TEST_CASE_METHOD(stadium, "follow_every: the interval must be positive, and may be the longest") {
  for (const auto wrong : {millis{0}, millis{-1}, millis::min()})
    CHECK(add_follower(wrong).news() == "0 bad_option;");
  CHECK(trace().contains("the interval of follow_every is 0 ms"));
  auto& ada = add_follower(millis::max());
  enter("a");
  at(1min);
  CHECK(ada.news() == "0 empty;");
}

TEST_CASE_METHOD(stadium, "a selector that has a text, but selects all topics, gets one notice") {
  const auto& ada = add_spectator();
  follow(ada.self, a, on_all());
  at(10ms);
  CHECK(!trace().contains("selects all topics"));
  for (const auto* text : {"doc:1", "doc:2"}) follow(ada.self, a, {.text = text});
  at(20ms);
  CHECK(trace().contains(R"(selects all topics: use on_topic("doc:1"))"));
  CHECK(!trace().contains("doc:2"));
}

} // namespace
} // namespace virtual_intervals

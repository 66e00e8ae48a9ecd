// Subscribers, followers and rosters whose code throws, lacks a handler, or sets no option.
#include "test/actors/service/puppet.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <random>

namespace subscriber_tests {
namespace {

using namespace fixture;
using namespace rollcall;
using strings = std::vector<std::string>;

struct one_room {
  explicit one_room(const tracker_options& options = {}) : lobby(net.started("a", options)) {
    REQUIRE(wait_until_ready(lobby));
  }

  void enter(const std::string& key) {
    REQUIRE(lobby.track(user, "room", key));
    net.advance(10ms);
  }
  void depart(const std::string& key) {
    REQUIRE(lobby.untrack(user, "room", key));
    net.advance(10ms);
  }

  notice_log log;
  strings heard;
  virtual_nodes net;
  tracker lobby;
  caf::actor user = net.idle("a");
};

TEST_CASE("a callback that throws keeps its subscription and its credit") {
  one_room at{{.limits = {.subscriber_credit = 2}}};
  const auto fail = [&at](std::uint32_t /*shard*/, const diff& changes) {
    at.heard.push_back(brief(changes));
    throw std::runtime_error{"ouch"};
  };
  const scoped_subscription feed{*at.lobby.subscribe(on_all(), {.diff = fail})};
  for (const auto* key : {"ada", "bob", "cat", "dan"}) at.enter(key);
  CHECK(at.heard == strings{"+ada", "+bob", "+cat", "+dan"});
  CHECK(feed->active());
  CHECK(at.log.count("callback_failed", "ouch") == 4);
}

TEST_CASE_METHOD(one_room, "a subscriber gets first and last by default") {
  const auto note = [this](const diff& changes) { heard.push_back(with_markers(changes)); };
  const auto other = net.started("b", lobby.options());
  REQUIRE(wait_until_ready(other));
  const std::string how = GENERATE("callback", "message", "remote reader");
  const auto listen = [&](auto source) {
    return [=](caf::event_based_actor* self) -> caf::behavior {
      send_request(self, source, subscribe_msg{}).then([](const subscribe_reply&) {});
      return {[](const state_msg&) {}, [=](const diff_msg& x) { note(*x.changes); }};
    };
  };
  caf::actor listener;
  if (how == "callback")
    REQUIRE(other.subscribe(on_topic("room"), {.diff = [=](auto, const diff& x) { note(x); }}));
  else if (how == "message")
    listener = net.system("b").spawn(listen(other));
  else
    listener = net.system("b").spawn(listen(*net.node("b").find_reader("a", lobby.name())));
  const auto tab = net.idle("a");
  const auto step = [this](const auto& result) {
    REQUIRE(result);
    net.advance(5s);
  };
  net.advance(5s);
  step(lobby.track(user, "room", "ada"));
  step(lobby.update(user, "room", "ada", meta{}));
  step(lobby.track(tab, "room", "ada"));
  step(lobby.untrack(user));
  step(lobby.untrack(tab));
  CHECK(heard
        == strings{"+ada!", "-ada:updated +ada", "+ada", "-ada:untracked", "-ada:untracked!"});
  if (listener) caf::anon_send_exit(listener, caf::exit_reason::user_shutdown);
}

// -- missing handlers -------------------------------------------------------------------

TEST_CASE_METHOD(one_room, "a follower without a handler for diffs gets one exit message") {
  const bool is_paced = GENERATE(false, true);
  subscription feed;
  const auto session = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    compat::set_exit_handler(
        self, [this](const caf::exit_msg& exit) { heard.push_back(render(exit.reason)); });
    feed = is_paced ? follow_every(self, lobby, on_all(), 1ms) : follow(self, lobby, on_all());
    return {[](std::int32_t /*login*/) {}};
  });
  net.advance(1s);
  enter("ada");
  REQUIRE(heard.size() == 1);
  CHECK(heard[0].starts_with("not_delivered: the follower's behavior has no handler for diff_msg"));
  CHECK(log.count("no handler for diff_msg") == 1);
  CHECK_FALSE(feed.active());
  CHECK(lobby.stats()->subscriptions == 0);
}

TEST_CASE_METHOD(one_room, "a follower that has cancelled needs no handler for a late diff") {
  const auto session = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    self->attach_functor([this] { heard.emplace_back("exit"); });
    const auto feed = follow(self, lobby, on_all());
    return {[](const diff_msg&) {},
            [this, self, feed](std::int32_t /*logout*/) {
              REQUIRE(lobby.track(user, "room", "ada"));
              feed.cancel();
              self->become([](std::int32_t /*login*/) {});
            }};
  });
  net.advance(1s);
  compat::anon_send(session, std::int32_t{1});
  net.advance(1s);
  CHECK(heard.empty());
  CHECK(log.count("no handler") == 0);
}

TEST_CASE("a subscriber without a handler is logged, and keeps its credit") {
  one_room at{{.limits = {.subscriber_credit = 2}}};
  const std::string node = GENERATE("a", "b");
  const auto home = at.net.node(node);
  at.net.advance(5s);
  const auto source = *home.find_reader("a", at.lobby.name());
  const auto session =
      at.net.system(node).spawn([&](caf::event_based_actor* self) -> caf::behavior {
        send_request(self, source, subscribe_msg{}).then([](const subscribe_reply&) {});
        return {[&at](const state_msg&) { at.heard.emplace_back("state"); }};
      });
  at.net.advance(1s);
  for (const auto* key : {"ada", "bob", "cat"}) {
    at.enter(key);
    at.net.advance(1s);
  }
  CHECK(at.log.count("misuse", "handle state_msg and diff_msg") == 3);
  CHECK(at.heard == strings{"state"});
  caf::anon_send_exit(session, caf::exit_reason::user_shutdown);
}

// -- rosters ------------------------------------------------------------------------------

/// Hides the keys that begin with "_".
struct database : roster_handler {
  roster_entries fetch(const std::string& /*topic*/, roster_entries all) override {
    ++calls;
    const auto is_broken = [this](const auto& entry) { return broken_keys.contains(entry.first); };
    if (is_down || std::ranges::any_of(all, is_broken)) throw std::runtime_error{"no database"};
    std::erase_if(all, [](const auto& entry) { return entry.first.starts_with("_"); });
    for (auto& [key, entry] : all) entry.extra = {{"name", key}};
    return all;
  }

  bool is_down = false;
  std::set<std::string> broken_keys;
  int calls = 0;
};

struct roster_room : one_room {
  explicit roster_room(const tracker_options& options = {}) : one_room(options) {
    people->subscribe("room", [this](const roster_diff& changes) {
      for (const auto& [sign, entries] : {std::pair{"-", changes.leaves}, {"+", changes.joins}})
        for (const auto& [key, entry] : entries) {
          CHECK(entry.extra == meta{{"name", key}});
          heard.push_back(sign + key);
        }
    });
  }

  std::shared_ptr<database> users = std::make_shared<database>();
  scoped_roster people{*roster::start(lobby, users)};
};

TEST_CASE_METHOD(roster_room, "a roster passes nothing on until its fetch succeeds") {
  enter("ada");
  users->is_down = true;
  for (const auto* key : {"_spy", "bob", "visitor"}) enter(key);
  for (const auto* key : {"visitor", "ada"}) depart(key);
  CHECK_THROWS_WITH(people->list("room"), "no database");
  CHECK_THROWS_WITH(people->get_by_key("room", "_spy"), "no database");
  users->calls = 0;
  net.advance(5s);
  CHECK(users->calls <= 11); // It tries twice a second, and halves its three keys once.
  CHECK(heard == strings{"+ada"});
  CHECK(log.count("callback_failed", "no database") != 0);
  users->is_down = false;
  net.advance(1s);
  std::ranges::sort(heard);
  CHECK(heard == strings{"+ada", "+bob", "-ada"});
  users->calls = 0;
  net.advance(1min);
  CHECK(users->calls == 0);
}

TEST_CASE_METHOD(roster_room, "a key whose fetch always throws holds up no other key") {
  users->broken_keys = {"42"};
  strings keys;
  for (int i = 0; i < 100; ++i) keys.push_back(std::to_string(i));
  REQUIRE(lobby.track_many(user, "room", keys));
  net.advance(10s);
  CHECK(heard.size() == 99);
  enter("ada");
  CHECK(heard.back() == "+ada");
  users->broken_keys.clear();
  net.advance(1s);
  CHECK(heard.back() == "+42");
}

TEST_CASE_METHOD(roster_room, "many keys whose fetch always throws do not delay the others") {
  strings keys;
  for (int i = 1000; i < 1400; ++i) keys.push_back(std::to_string(i));
  for (std::size_t i = 7; i < keys.size(); i += 20) users->broken_keys.insert(keys[i]);
  REQUIRE(lobby.track_many(user, "room", keys));
  net.advance(1s);
  CHECK(heard.size() == 380);
  users->broken_keys.insert("bob");
  REQUIRE(lobby.track_many(user, "room", {"ada", "bob", "eve"}));
  net.advance(1s);
  CHECK(heard.size() == 382);
  users->calls = 0;
  net.advance(5s);
  CHECK(users->calls <= 10);
}

TEST_CASE("a roster's views become right, whenever its fetch has thrown") {
  std::mt19937 random{GENERATE(range(1U, 5U))};
  std::set<ref> from_diffs, from_list;
  roster_room at{{.limits = {.subscriber_credit = 2}}};
  const auto refs_of = [](const roster_entries& all) {
    std::set<ref> result;
    for (const auto& [key, entry] : all)
      for (const auto& one : entry.metas) result.insert(one.ref);
    return result;
  };
  at.people->subscribe("room", [&](const roster_diff& changes) {
    for (const auto& one : refs_of(changes.leaves)) {
      CHECK(from_diffs.erase(one) == 1);
      from_list.erase(one);
    }
    for (const auto& one : refs_of(changes.joins)) {
      CHECK(from_diffs.insert(one).second);
      from_list.insert(one);
    }
  });
  const auto send = [&at](const auto& change) { compat::anon_send(at.lobby.shard(0), change); };
  for (int round = 0; round < 30; ++round) {
    for (int step = 0; step < 10; ++step) {
      at.users->is_down = random() % 2 == 0;
      for (auto burst = random() % 5; burst != 0; --burst) {
        const auto key = std::to_string(random() % 3);
        if (random() % 2 == 0) send(untrack_msg{at.user.address(), "room", key});
        if (random() % 2 == 0) send(track_msg{at.user.address(), "room", key});
      }
      at.net.advance(millis{random() % 100});
      at.users->is_down = false;
      if (random() % 4 == 0) from_list = refs_of(at.people->list("room"));
    }
    at.net.advance(1s);
    const auto right = refs_of(group(at.lobby.list("room")));
    REQUIRE(from_diffs == right);
    REQUIRE(from_list == right);
  }
}

TEST_CASE("group takes presences in any order") {
  const presence older{"room", "ada", {}, {}, {{}, 1}, {}},
      newer{"room", "ada", {}, {}, {{}, 2}, {}};
  CHECK(group({newer, older}).at("ada").metas.at(0).ref == older.ref);
}

} // namespace
} // namespace subscriber_tests

// `live_topic` beside `list`, and `tracker::is_reachable` beside real requests.
#include "rollcall/live_topic.hpp"

#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"
#include "test/support/sample.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <random>

namespace live_topics {
namespace {

using namespace fixture;
using namespace rollcall;
using actor = caf::event_based_actor;
using strings = std::vector<std::string>;

struct score {
  std::int64_t points = -1;
  static inline int decoded = 0;
};

template <class Inspector>
auto inspect(Inspector& f, score& x) {
#if CAF_MAJOR_VERSION >= 1
  if (Inspector::is_loading) ++score::decoded;
  return f.object(x).fields(f.field("points", x.points));
#else
  if (Inspector::writes_state) ++score::decoded;
  return f(x.points);
#endif
}

struct rated_score {
  std::int64_t points = -1;
  std::int64_t stars = 3;
};

template <class Inspector>
auto inspect(Inspector& f, rated_score& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("points", x.points), f.field("stars", x.stars));
#else
  return f(x.points, x.stars);
#endif
}

// `current = rooms.at("y")` would make the room that `current` was copied from list "y".
static_assert(!std::is_copy_assignable_v<live_topic<>>);

template <class T>
strings keys_of(const live_topic<T>& topic) {
  strings result;
  for (const auto& [key, devices] : topic) result.push_back(key);
  return result;
}

struct three_nodes {
  explicit three_nodes(std::uint64_t seed = 1)
      : net(seed, 3, [](caf::actor_system& system, const cluster_options& options) {
          system.spawn<tracker_impl>(tracker_options{.name = "lobby", .pool_size = 4},
                                     system.spawn<node_impl>(options));
        }) {
    net.advance(5s);
  }

  tracker on(const std::string& node) { return *find_tracker(net.system(node), "lobby"); }
  template <class Function>
  caf::actor spawn(const std::string& node, Function function) {
    auto spawned = net.system(node).spawn(std::move(function));
    net.system(node).registry().put(spawned.id(), spawned);
    net.advance(0s);
    return spawned;
  }
  caf::actor echo(const std::string& node) {
    return spawn(node, [](actor*) { return caf::behavior{[](std::int32_t x) { return x; }}; });
  }
  caf::actor enter(const std::string& node, const char* topic, const char* key,
                   const meta& data = {}) {
    auto user = echo(node);
    REQUIRE(on(node).track(user, topic, key, data));
    net.advance(1s);
    return user;
  }
  /// Returns a copy of a list that an actor on "a" keeps up to date.
  template <class T, class... Interval>
  live_topic<T> watch(const char* topic, Interval... interval) {
    live_topic<T> result;
    spawn("a", [&](actor* self) -> caf::behavior {
      result = live_topic<T>{self, on("a"), topic, interval...};
      return {[this, list = result](const diff_msg& diff) mutable { changed = list.apply(diff); }};
    });
    return result;
  }

  testing::cluster net;
  strings changed;
};

TEST_CASE_METHOD(three_nodes, "a live topic decodes each meta once, and names the changed keys") {
  const auto bob = enter("b", "game", "bob", meta::from(score{2}));
  enter("c", "game", "ada", meta::from(score{1}));
  enter("a", "game", "eve", meta{{"points", "many"}, {"0", "many"}});
  const auto update = meta::from(score{5});
  score::decoded = 0;
  const auto game = watch<score>("game");
  REQUIRE(net.run_until([&] { return game.is_ready(); }));
  CHECK(changed == strings{"ada", "bob", "eve"});
  CHECK(game.size() == 3);
  CHECK(game.find("bob")->second.front().value.points == 2);
  CHECK_FALSE(game.find("bob")->second.front().error);
  CHECK(code_of(game.find("eve")->second.front().error) == errc::bad_meta);
  CHECK(game.find("nobody") == game.end());
  CHECK(score::decoded == 3);

  const auto* const ada = &game.find("ada")->second.front();
  REQUIRE(on("b").update(bob, "game", "bob", update));
  net.advance(1s);
  CHECK(changed == strings{"bob"});
  CHECK(game.find("bob")->second.size() == 1);
  CHECK(game.find("bob")->second.front().value.points == 5);
  CHECK(&game.find("ada")->second.front() == ada);
  CHECK(score::decoded == 4);

  REQUIRE(on("b").untrack(bob, "game", "bob"));
  net.advance(1s);
  CHECK(changed == strings{"bob"});
  CHECK(keys_of(game) == strings{"ada", "eve"});
}

TEST_CASE_METHOD(three_nodes,
                 "a live topic logs once that its struct has a field which the metas lack") {
  const notice_log notices;
  enter("b", "game", "ada", meta::from(score{7}));
  enter("b", "game", "bob", meta::from(score{8}));
  const auto game = watch<rated_score>("game");
  REQUIRE(net.run_until([&] { return game.is_ready(); }));
  CHECK(code_of(game.find("ada")->second.front().error) == errc::bad_meta);
  CHECK(notices.count("misuse", "cannot decode a meta in game") == 1);
}

TEST_CASE_METHOD(three_nodes, "a live topic of nobody is ready after its first diff") {
  CHECK_FALSE(live_topic{}.is_ready());
  const auto empty = watch<meta>("empty");
  CHECK(net.run_until([&] { return empty.is_ready(); }));
  CHECK(empty.size() == 0);
}

TEST_CASE_METHOD(three_nodes, "one handler's assignment moves the live topic of all handlers") {
  enter("b", "one", "ada");
  enter("b", "two", "bob");
  enter("b", "staff", "eve");
  const auto late = echo("a");
  strings in_room, in_staff;
  const auto visitor = spawn("a", [&](actor* self) -> caf::behavior {
    live_topic room{self, on("a"), "one"};
    live_topic staff{self, on("a"), "staff"};
    return {[&, room, staff](const diff_msg& diff) mutable {
              room.apply(diff);
              staff.apply(diff);
              in_room = keys_of(room);
              in_staff = keys_of(staff);
            },
            [&, self, room](const std::string& next) mutable {
              // This join is in the mailbox when the actor moves.
              REQUIRE(on("a").track(late, "one", "ghost"));
              room = live_topic{self, on("a"), next};
            }};
  });
  net.advance(1s);
  CHECK(in_room == strings{"ada"});
  compat::anon_send(visitor, std::string{"two"});
  net.advance(1s);
  CHECK(in_room == strings{"bob"});
  CHECK(in_staff == strings{"eve"});
  CHECK(on("a").stats()->subscriptions == 2);
}

TEST_CASE_METHOD(three_nodes, "the last copy of a live topic cancels its subscription") {
  std::vector<live_topic<>> copies;
  spawn("a", [&](actor* self) -> caf::behavior {
    copies = std::vector(2, live_topic{self, on("a"), "room"});
    return {[](const diff_msg&) {}};
  });
  for (const std::size_t subscriptions : {1U, 1U, 0U}) {
    net.advance(1s);
    CHECK(on("a").stats()->subscriptions == subscriptions);
    if (!copies.empty()) copies.pop_back();
  }
}

TEST_CASE_METHOD(three_nodes, "live topics can be swapped") {
  enter("b", "one", "ada");
  enter("b", "two", "bob");
  auto one = watch<meta>("one");
  auto two = watch<meta>("two");
  net.advance(1s);
  std::swap(one, two);
  CHECK(keys_of(one) == strings{"bob"});
  CHECK(keys_of(two) == strings{"ada"});
}

TEST_CASE("a live topic has what list has, whatever happens to the cluster") {
  using row = std::tuple<std::string, pid, ref, std::int64_t>;
  for (std::uint64_t seed = 1; seed <= sample_of(20); ++seed) {
    INFO("seed " << seed);
    std::mt19937_64 random{seed};
    three_nodes all{seed};
    auto& net = all.net;
    const std::vector lists{all.watch<score>("game"), all.watch<score>("game", 50ms)};
    std::map<std::string, std::vector<caf::actor>> users;
    for (int step = 0; step < 60; ++step) {
      const std::string node{static_cast<char>('a' + (random() % 3))};
      const auto key = "k" + std::to_string(random() % 4);
      const auto data = meta::from(score{step});
      auto& here = users[node];
      if (here.size() < 3) here.push_back(all.echo(node));
      const auto user = here[random() % here.size()];
      const auto choice = random() % 12;
      if (choice < 4) {
        static_cast<void>(all.on(node).track(user, "game", key, data));
      } else if (choice < 7) {
        static_cast<void>(all.on(node).update(user, "game", key, data));
      } else if (choice == 7) {
        static_cast<void>(all.on(node).untrack(user, "game", key));
      } else if (choice == 8) {
        net.isolate(node);
      } else if (choice == 9 || node == "a") {
        net.heal();
      } else {
        if (choice == 10) static_cast<void>(all.on(node).drain(3s));
        choice == 10 ? net.stop(node) : net.crash(node);
        net.start(node);
        here.clear();
      }
      net.advance(millis{random() % 4000});
      const auto are_equal = [&] {
        std::vector<row> listed;
        for (const auto p : all.on("a").list("game"))
          listed.emplace_back(p.key(), p.who(), p.ref(), p.meta().as<score>()->points);
        return std::ranges::all_of(lists, [&](const live_topic<score>& list) {
          std::vector<row> live;
          for (const auto& [name, devices] : list)
            for (const auto& x : devices) live.emplace_back(name, x.who, x.ref, x.value.points);
          return live == listed;
        });
      };
      REQUIRE(net.run_until(are_equal, 200ms));
    }
  }
}

TEST_CASE_METHOD(three_nodes, "is_reachable says whether a listed presence can get a request") {
  enter("a", "room", "ada");
  enter("b", "room", "bob");
  enter("c", "room", "cy");
  const auto check = [&](const char* from, const char* key, bool expected) {
    INFO(key << " from " << from);
    const auto listed = on(from).get_by_key("room", key);
    REQUIRE(listed.size() == 1);
    CHECK(on(from).is_reachable((*listed.begin()).who()) == expected);
    const auto reply = on(from).ask<std::int32_t>("room", key, caf::make_message(std::int32_t{7}));
    CHECK((reply ? errc::none : code_of(reply.error()))
          == (expected ? errc::none : errc::not_delivered));
  };
  check("a", "ada", true);
  check("a", "bob", true);
  SECTION("its node has crashed") {
    net.crash("b");
    net.advance(200ms);
    check("a", "bob", false);
  }
  SECTION("its node drains, stops, and starts again") {
    REQUIRE(on("b").drain(60s));
    net.advance(1s);
    check("a", "bob", true);
    net.stop("b");
    net.advance(1s);
    check("a", "bob", false);
    net.start("b");
    net.advance(10s);
    check("a", "bob", false);
    check("b", "bob", false);
  }
  SECTION("its tracker has stopped in a drain, and its node keeps its link") {
    REQUIRE(on("b").drain(60s));
    REQUIRE(on("b").stop());
    net.advance(1s);
    check("a", "bob", false);
  }
  SECTION("it is a lease") {
    REQUIRE(on("b").track_lease("room", "pump", {}, 60s));
    net.advance(1s);
    check("a", "pump", false);
  }
  check("a", "cy", true);
}

TEST_CASE_METHOD(three_nodes, "a presence is reachable as soon as its join is seen") {
  std::vector<bool> seen;
  spawn("a", [&](actor* self) -> caf::behavior {
    follow(self, on("a"), on_topic("room"));
    return {[&](const diff_msg& diff) {
      for (const auto& topic : *diff.changes)
        for (const auto& p : topic.joins) seen.push_back(on("a").is_reachable(p.who));
    }};
  });
  for (int round = 0; round < 3; ++round) {
    net.crash("b");
    net.start("b");
    enter("b", "room", "bob");
    net.advance(5s);
  }
  CHECK(seen == std::vector{true, true, true});
}

} // namespace
} // namespace live_topics

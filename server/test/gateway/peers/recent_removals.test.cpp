// Removals of users who are between two gateways.
#include "gateway/peers/recent_removals.hpp"

#include "gateway/follow/request.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

struct deploying_pair {
  deploying_pair() {
    a.meet(b);
    b.meet(a);
  }
  void stop_b() {
    browser tab{b};
    for (const std::string key : {"ada", "2 ada", "eve"})
      tab.push(key, "phx_join", R"({"key":")" + key + "\"}");
    b.logic->retire(true);
    b.deliver_to(a);
  }
  static bool is_kept_out(host& at, const std::string& topic, const std::string& key = "ada") {
    browser tab{at};
    tab.push(topic, "phx_join", R"({"key":")" + key + "\"}");
    return tab.count("phx_reply") == 1 && tab.count("phx_close") == 1;
  }

  host a{'a'}, b{'b'};
};

TEST_CASE_METHOD(deploying_pair, "removals: they hold while clients are moving, and only then") {
  a.logic->disconnect_here("ada");
  CHECK_FALSE(is_kept_out(a, "room"));
  a.advance(recent_removals::notice_time);
  SECTION("the gateway says that it stops") { stop_b(); }
  SECTION("only its bye arrives") { a.logic->on_message({b.logic->name, "bye"}); }
  SECTION("the gateway crashes") { a.logic->on_link_lost("b"); }
  SECTION("the gateway hangs") { a.list_peers({{b.logic->name, "b", false}}); }
  CHECK_FALSE(is_kept_out(a, "room"));
  a.logic->remove_here("room", "ada");
  a.logic->disconnect_here("eve");
  a.advance(recent_removals::moving_time - 1ms);
  CHECK(is_kept_out(a, "room"));
  CHECK(is_kept_out(a, "hall", "eve"));
  CHECK_FALSE(is_kept_out(a, "hall"));
  CHECK_FALSE(is_kept_out(a, "room", "bob"));
  a.advance(1ms);
  CHECK_FALSE(is_kept_out(a, "room"));
}

TEST_CASE_METHOD(deploying_pair,
                 "removals: a client that overtakes the news of a stop is removed") {
  a.logic->remove_here("room", "ada");
  browser tab{a};
  tab.join("room", "ada");
  stop_b();
  CHECK(tab.count("phx_close") == 1);
}

TEST_CASE_METHOD(deploying_pair, "removals: a crash repeats only those that were not confirmed") {
  const bool is_confirmed = GENERATE(false, true);
  const bool began_here = GENERATE(false, true);
  auto& origin = began_here ? a : b;
  auto& other = began_here ? b : a;
  origin.logic->disconnect_key("ada");
  origin.deliver_to(other);
  if (is_confirmed) {
    other.advance(500ms);
    other.deliver_to(origin);
    origin.deliver_to(other);
  }
  browser tab{a};
  tab.join("room", "ada");
  a.logic->on_link_lost("b");
  CHECK(tab.count("phx_close") == (is_confirmed ? 0 : 1));
}

TEST_CASE_METHOD(deploying_pair, "removals: a client that has not moved may join again") {
  browser tab{a};
  a.advance(recent_removals::rejoin_time);
  stop_b();
  a.logic->remove_here("room", "ada");
  tab.push("room", "phx_join", R"({"key":"ada"})");
  CHECK(a.unanswered.size() == 1);
}

TEST_CASE_METHOD(deploying_pair,
                 "removals: a gateway that starts learns of them, and of the move") {
  stop_b();
  a.logic->remove_here("1 room", "2 ada");
  host c{'c'};
  a.meet(c);
  a.deliver_to(c);
  CHECK(is_kept_out(c, "1 room", "2 ada"));
  c.logic->disconnect_here("eve");
  CHECK(is_kept_out(c, "hall", "eve"));
  c.logic->disconnect_here("bob");
  CHECK_FALSE(is_kept_out(c, "hall", "bob"));
}

TEST_CASE_METHOD(deploying_pair, "removals: a full table is logged, and empties by itself") {
  stop_b();
  for (std::size_t i = 0; i < recent_removals::max_entries; ++i)
    a.logic->disconnect_here(std::to_string(i));
  CHECK(a.warnings.empty());
  a.logic->disconnect_here("ada");
  CHECK(a.warnings.size() == 1);
  a.advance(recent_removals::moving_time);
  a.logic->on_link_lost("b");
  a.logic->disconnect_here("ada");
  CHECK(is_kept_out(a, "room"));
}

TEST_CASE_METHOD(deploying_pair, "removals: they hold only for users of the gateway that stops") {
  a.logic->disconnect_here("bob");
  stop_b();
  a.logic->on_message({b.logic->name, "bye"});
  a.logic->on_link_lost("b");
  for (const auto* key : {"ada", "cy"}) a.logic->disconnect_here(key);
  CHECK(is_kept_out(a, "room", "ada"));
  CHECK_FALSE(is_kept_out(a, "room", "bob"));
  CHECK_FALSE(is_kept_out(a, "room", "cy"));
}

TEST_CASE_METHOD(deploying_pair, "removals: anyone may be moving if the users fit in no message") {
  std::vector<std::string> users;
  while (users.size() < 140'000) users.push_back(std::to_string(users.size()));
  b.logic->removals.announce_stop(users);
  b.deliver_to(a);
  a.logic->disconnect_here("ada");
  CHECK(is_kept_out(a, "room"));
}

TEST_CASE_METHOD(deploying_pair, "removals: one holds if a stop may have cut off its notice") {
  browser tab{b};
  tab.join("room", "bob");
  for (auto* at : {&a, &b}) at->logic->remove_here("room", "bob");
  stop_b();
  CHECK(is_kept_out(a, "room", "bob"));
}

TEST_CASE_METHOD(deploying_pair, "removals: a client that had arrived already may join again") {
  stop_b();
  browser tab{a};
  for (const auto* topic : {"room", "hall"}) tab.join(topic, "ada");
  for (const auto* topic : {"room", "hall"}) a.logic->remove_here(topic, "ada");
  tab.push("room", "phx_join", R"({"key":"ada"})");
  CHECK(tab.count("phx_close") == 2);
  CHECK(is_kept_out(a, "room")); // another tab may still be moving
}

TEST_CASE_METHOD(deploying_pair, "removals: the stream of a moving user loses only that topic") {
  stop_b();
  a.logic->remove_here("room:1", "ada");
  follow_request one{{"room:1"}, "ada"}, all{{"room:", true}, "ada"};
  CHECK_FALSE(a.logic->apply_removals(one));
  CHECK(a.logic->apply_removals(all));
  CHECK(all.topics.excluded == std::set<std::string>{"room:1"});
  a.logic->disconnect_here("ada");
  CHECK_FALSE(a.logic->apply_removals(all));
}

TEST_CASE_METHOD(deploying_pair, "removals: they hold for users who were cut off before the stop") {
  browser{b}.join("room", "cy");
  b.advance(recent_removals::moving_time);
  browser{b}.join("room", "bob");
  const bool too_many = GENERATE(false, true);
  for (std::size_t i = 0; too_many && i <= recent_removals::max_departures; ++i)
    b.logic->removals.on_departure("eve");
  stop_b();
  for (const auto* key : {"bob", "cy"}) a.logic->disconnect_here(key);
  CHECK(is_kept_out(a, "room", "bob"));
  CHECK(is_kept_out(a, "room", "cy") == too_many);
}

} // namespace rig

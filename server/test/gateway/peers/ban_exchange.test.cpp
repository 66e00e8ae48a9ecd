#include "gateway/peers/lease_desk.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

static grant grant_of_banned_test(const std::string& user) {
  grant x;
  x.subject = user;
  x.topics = {{"*", right::read | right::track}};
  return x;
}

static void exchange_bans(host& a, host& b) {
  for (int i = 0; i < 5; ++i) {
    a.deliver_to(b);
    b.deliver_to(a);
  }
}

TEST_CASE("bans: gateways send nothing without bans, and nothing once they agree") {
  host a{'a'}, b{'b'};
  a.meet(b);
  b.meet(a);
  for (const bool has_bans : {false, true}) {
    if (has_bans) a.logic->banning.submit("room", "ada", 1h);
    for (int second = 0; second < 30; ++second) {
      for (auto* x : {&a, &b}) x->advance(1s);
      if (!has_bans || second > 2) CHECK(a.sent.size() + b.sent.size() == 0);
      exchange_bans(a, b);
    }
    CHECK(b.announces_bans == has_bans);
  }
  b.wall_clock += 1h;
  b.advance(1h);
  CHECK_FALSE(b.announces_bans);
}

TEST_CASE("bans: a user who got in while the clock was ahead is expelled when it goes back") {
  host a{'a'}, b{'b'};
  a.meet(b);
  b.meet(a);
  const auto [arrives_late, wrong_for] = GENERATE(table<bool, millis>({
      {false, 0ms}, // No sweep sees the wrong time.
      {false, 50min},
      {true, 50min},
  }));
  if (arrives_late) b.wall_clock = 2h;
  a.logic->banning.submit({}, "ada", 1h);
  for (int second = 0; second < 3; ++second) {
    for (auto* x : {&a, &b}) x->advance(1s);
    exchange_bans(a, b);
  }
  b.wall_clock = 2h;
  browser ada{b, {}, grant_of_banned_test("ada")};
  ada.join("room");
  b.advance(wrong_for);
  REQUIRE_FALSE(ada.closed);
  b.wall_clock = wrong_for;
  CHECK(b.logic->is_banned({}, "ada"));
  b.advance(timing::ban_clock_check);
  CHECK(ada.closed);
  CHECK(b.warnings.back().contains("the clock has gone back"));
}

TEST_CASE("bans: a gateway does not confirm a new ban that has expired by its own clock") {
  host behind{'a'}, b{'b'};
  behind.meet(b);
  b.meet(behind);
  b.wall_clock = 6min;
  for (const auto ttl : {7min, 0min, 5min}) {
    CHECK(b.warnings.empty());
    std::optional<std::size_t> unconfirmed;
    behind.logic->banning.submit({}, "ada", ttl,
                                 [&](const auto& nodes, bool) { unconfirmed = nodes.size(); });
    for (int i = 0; i < 10; ++i) {
      for (auto* x : {&behind, &b}) x->advance(100ms);
      exchange_bans(behind, b);
    }
    CHECK(unconfirmed.value() == (ttl == 5min ? 1 : 0));
  }
  CHECK(b.warnings.at(0).contains("had expired when it arrived"));
  CHECK(behind.warnings.at(0).contains("has expired by its clock"));
}

TEST_CASE("bans: those that looked expired reach a new gateway when the clock goes back") {
  host a{'a'}, b{'b'};
  a.logic->banning.submit({}, "ada", 1h);
  for (const millis time : {2h, 0h}) {
    a.wall_clock = time;
    a.advance(timing::ban_sweep);
    if (time != 0h) a.meet(b);
    if (time != 0h) b.meet(a);
    a.advance(timing::ban_round);
    exchange_bans(a, b);
    CHECK(b.logic->is_banned({}, "ada") == (time == 0h));
  }
}

TEST_CASE("bans: a starting gateway waits for a peer that announces some, but not forever") {
  host a{'a'}, b{'b', {}, {}, start_stage::alone};
  a.logic->banning.submit({}, "ada", 1h);
  b.list_peers({{.name = a.logic->name, .node = "a", .has_bans = true}});
  const auto is_open = [&b] {
    b.logic->on_start_progress(start_stage::complete, true);
    return b.logic->gate.is_open();
  };
  CHECK_FALSE(is_open());
  SECTION("they arrive") {
    a.meet(b);
    CHECK(a.logic->waits_for_peers());
    exchange_bans(a, b);
    CHECK_FALSE(a.logic->waits_for_peers());
    CHECK(is_open());
    CHECK(b.logic->is_banned("room", "ada"));
  }
  SECTION("the peer hangs") {
    b.advance(4900ms);
    CHECK_FALSE(is_open());
    b.advance(100ms);
    CHECK(is_open());
    CHECK(b.warnings.at(0).contains("has not sent its bans"));
  }
}

TEST_CASE("bans: new records prolong the wait of a starting gateway, up to a limit") {
  host b{'b', {}, {}, start_stage::alone};
  const std::string peer(16, 'a');
  b.list_peers({{.name = peer, .node = "a", .has_bans = true}});
  const auto seconds_until_open = [&](std::uint64_t last_revision) {
    for (std::uint64_t second = 0; second < 100; ++second, b.advance(1s)) {
      const msg::ban_changes batch{{}, std::min(second + 1, last_revision), false};
      b.logic->banning.on_message(peer, batch);
      b.logic->on_start_progress(start_stage::complete, true);
      if (b.logic->gate.is_open()) return second;
    }
    return std::uint64_t{100};
  };
  SECTION("the peer only repeats itself after 10 s") { CHECK(seconds_until_open(11) == 15); }
  SECTION("its records never end") { CHECK(seconds_until_open(1000) == 30); }
}

TEST_CASE("bans: a gateway without room says so, and gets the rest when it has room") {
  host a{'a'}, small{'b', {.bans = 1}};
  a.logic->banning.submit({}, "ada", 1min);
  a.logic->banning.submit({}, "bob", 1h);
  a.meet(small);
  small.meet(a);
  exchange_bans(a, small);
  CHECK_FALSE(small.logic->is_banned({}, "bob"));
  CHECK(small.warnings.at(0).contains("no room for more bans"));
  for (auto* x : {&a, &small}) {
    x->wall_clock += 1min;
    x->advance(1min);
  }
  exchange_bans(a, small);
  CHECK(small.logic->is_banned({}, "bob"));
}

TEST_CASE("bans: one finds the clients that have come, joined or signed in since the last one") {
  host a;
  client_setup how;
  how.check = [](const std::string& token) { return grant_of_banned_test(token); };
  browser joins{a}, signs_in{a, how};
  signs_in.join("room");
  a.logic->banning.submit({}, "somebody", 1h);
  const browser comes{a, {}, grant_of_banned_test("ada")};
  joins.join("room", "bob");
  signs_in.push("room", "access_token", R"({"access_token":"eve"})");
  for (const auto* key : {"ada", "bob", "eve"}) a.logic->banning.submit({}, key, 1h);
  CHECK((comes.closed && joins.closed && signs_in.closed));
  CHECK(joins.count(R"("phx_close",{"reason":"banned")") == 1);
}

TEST_CASE("bans: the token of a banned user closes a channel that was joined without it") {
  host a;
  client_setup how;
  how.check = [](const std::string& token) { return grant_of_banned_test(token); };
  browser ada{a, how};
  for (const auto* topic : {"room", "hall"}) ada.join(topic);
  a.logic->banning.submit("room", "ada", 1h);
  ada.push("hall", "access_token", R"({"access_token":"ada"})");
  CHECK(ada.count("phx_close") == 1);
  CHECK(ada.count(R"("room","phx_close",{"reason":"banned")") == 1);
}

TEST_CASE("bans: realtime-js gets a system error first, with the end of the last ban") {
  host a;
  browser ada{a, {}, grant_of_banned_test("ada")};
  const auto join = [&ada] { ada.push("realtime:r", "phx_join", R"({"config":{}})"); };
  const bool is_open = GENERATE(false, true);
  if (is_open) join();
  a.advance(1s);
  ada.frames.clear();
  a.logic->banning.submit(is_open ? GENERATE("", "realtime:r") : "realtime:r", "ada", 1h);
  if (!is_open) join();
  CHECK(ada.frames.at(0)
        == R"([null,null,"realtime:r","system",{"status":"error","extension":"system",)"
           R"("channel":"r","reason":"banned","message":"the backend has banned this user",)"
           R"("expires":3600000}])");
  CHECK(ada.count(R"("expires":3600000)") == (is_open ? 2 : 3));
}

TEST_CASE("bans: realtime-js also gets a system error if its renewal is refused") {
  gateway_options o;
  o.joins = [](const request&, const answer& to) {
    to.is_renewal() ? to.refuse("demoted") : to.ok();
  };
  host a{'a', {}, o};
  client_setup how{.asks_joins = true};
  how.check = [](const std::string& token) {
    auto x = grant_of_banned_test("ada");
    x.claims = {{"role", token}};
    return x;
  };
  browser ada{a, how, grant_of_banned_test("ada")};
  ada.push("realtime:r", "phx_join", R"({"config":{}})");
  a.advance(1s);
  ada.push("realtime:r", "access_token", R"({"access_token":"none"})");
  a.advance(1s);
  CHECK(ada.count(R"("extension":"system","channel":"r","reason":"demoted")") == 1);
  CHECK(ada.frames.back().contains("phx_close"));
}

TEST_CASE("bans: one overtakes a request that waits for the application or for the tracker") {
  std::vector<answer> asked;
  gateway_options o;
  o.joins = [&](const request&, const answer& to) { asked.push_back(to); };
  host a{'a', {}, o};
  std::vector<std::string> responses;
  const auto ada = grant_of_banned_test("ada");
  a.logic->access.check_topics(ada, {"room"}, {}, [&](const http_access::verdicts& x) {
    responses.push_back(x.rejection().value_or(http_reply{}).body);
  });
  a.logic->leases->create("room", R"({"ttl":"1h"})", ada,
                          [&](const http_reply& x) { responses.push_back(x.body); });
  a.logic->banning.submit("room", "ada", 1h);
  std::exchange(asked, {}).at(0).ok();
  a.answer_one();
  a.settle();
  CHECK(responses == std::vector<std::string>(2, ban_list::notice(1h, "error")));
}

struct application_with_bans {
  gateway_options with_handler() {
    gateway_options o;
    o.events = [this](const request&, const answer& to) { asked.push_back(to); };
    return o;
  }
  application_with_bans() { bob.join("room"); }
  application_with_bans(const application_with_bans&) = delete;
  application_with_bans& operator=(const application_with_bans&) = delete;
  ~application_with_bans() { asked.clear(); } // The answers post to the host.

  std::deque<answer> asked;
  host a{'a', {}, with_handler()};
  browser bob{a};
};

TEST_CASE_METHOD(application_with_bans, "bans: one ends a batch that waits for the application") {
  std::vector<posted_event> batch;
  for (const auto* topic : {"room", "room", "hall"}) batch.push_back({news(topic, 1)[0], "news"});
  std::string response;
  a.logic->access.check_events(grant_of_banned_test("ada"), batch,
                               [&](const auto& passed, const std::optional<http_reply>& error) {
                                 CHECK(passed.empty());
                                 response = error.value_or(http_reply{}).body;
                               });
  a.logic->banning.submit(GENERATE("", "room", "hall"), "ada", 1h);
  asked.at(0).pass();
  a.advance(1s);
  CHECK(asked.size() == 1);
  CHECK(response == ban_list::notice(1h, "error"));
  CHECK(bob.count(R"("missed":1)") == 1);
}

TEST_CASE_METHOD(application_with_bans, "bans: one stops a channel's events at the application") {
  browser ada{a, {.asks_events = true}};
  ada.join("room", "ada");
  for (int i = 0; i < 2; ++i) ada.push("room", "said");
  asked.at(1).pass(); // It waits for the first one.
  a.settle();
  a.logic->banning.submit(GENERATE("", "room"), "ada", 1h);
  asked.at(0).pass();
  a.advance(1s);
  CHECK(bob.count("said") == 0);
  CHECK(bob.count("phx_missed") != 0);
}

TEST_CASE("bans: one drops a user's batch that waits for room") {
  host a;
  browser bob{a};
  bob.join("room");
  std::vector<std::string> results;
  const auto backlog = 2 * a.logic->capacity.backend_queue;
  a.overload(backlog);
  for (const std::string user : {"ada", "eve"})
    a.logic->user_events->publish(
        {news("room", 1)[0], news("hall", 1)[0]}, [&, user] { results.push_back(user + " sent"); },
        {user, [&, user](const http_reply&) { results.push_back(user + " banned"); }});
  REQUIRE(results.empty());
  a.logic->banning.submit("hall", "ada", 1h);
  a.recover(backlog);
  a.advance(1s);
  CHECK(results == std::vector<std::string>{"ada banned", "eve sent"});
  CHECK(bob.count("news") == 1);
  CHECK(bob.count("phx_missed") == 0);
}

TEST_CASE("bans: one overtakes a page of the list that waits for profiles") {
  std::vector<std::function<void(profiles)>> fetches;
  gateway_options o;
  o.fetch = [&](const auto&, auto done) { fetches.emplace_back(std::move(done)); };
  host a{'a', {}, o};
  browser ada{a, {}, grant_of_banned_test("ada")};
  ada.join("room");
  presence bob;
  bob.key = "bob";
  a.logic->on_diff({{"room", {{bob}}, {}}});
  a.advance(100ms);
  std::exchange(fetches, {}).at(0)({});
  a.settle();
  ada.frames.clear();
  ada.push("room", "presence_list");
  a.logic->banning.submit("room", "ada", 1h);
  std::exchange(fetches, {}).at(0)({});
  a.settle();
  CHECK(ada.count("bob") == 0);
  CHECK(ada.count(R"("status":"error","response":)" + ban_list::notice(1h)) == 1);
}

TEST_CASE("bans: a removal ends her drained presence although she is banned, too") {
  host a;
  a.show("room", "ada", "b");
  a.logic->removals.on_gateway_gone(std::string(16, 'b'), false);
  a.logic->remove_key("room", "ada", nullptr);
  if (GENERATE(false, true)) a.logic->banning.submit("room", "ada", 1h);
  browser ada{a, {}, grant_of_banned_test("ada")};
  ada.push("room", "phx_join");
  CHECK(ada.count("phx_close") == 1);
  REQUIRE(a.unanswered.size() == 1); // the successor
  a.answer_one();
  CHECK(a.untracks == 1);
}

TEST_CASE("bans: a token without a subject has no lease under a banned key") {
  host a{'a'}, b{'b'};
  auto service = grant_of_banned_test("");
  service.subject.reset();
  std::vector<unsigned> statuses;
  const auto create = [&] {
    a.logic->leases->create("room", R"({"key":"ada","ttl":"1h"})", service,
                            [&](const http_reply& x) { statuses.push_back(x.status); });
  };
  create();
  a.answer_one();
  SECTION("it has one, is creating one, and asks for another") {
    a.logic->remove_key("room", "ada", nullptr);
    a.logic->banning.submit("hall", "ada", 1h);
    CHECK(a.untracks == 0);
    create();
    a.logic->banning.submit(GENERATE("", "room"), "ada", 1h);
    a.answer_one();
    CHECK(a.untracks == 2);
    create();
    CHECK(a.unanswered.empty());
    CHECK(statuses == std::vector<unsigned>{201, 403, 403});
  }
  SECTION("its lease is handed over") {
    const bool is_banned_first = GENERATE(false, true);
    if (is_banned_first) b.logic->banning.submit("room", "ada", 1h);
    b.settle();
    a.meet(b);
    b.list_peers({{.name = a.logic->name, .node = "a", .up = false}}); // b sends a no bans.
    a.logic->leases->hand_over(true);
    exchange_bans(a, b);
    b.answer_one();
    if (!is_banned_first) b.logic->banning.submit("room", "ada", 1h);
    CHECK(b.untracks == 1);
  }
}

TEST_CASE("bans: a lease that is handed over keeps its bytes, and ends if its user is banned") {
  host a{'a'}, b{'b'};
  b.logic->banning.submit("\xFF", "m\xFCller", 1h);
  b.settle();
  a.meet(b);
  b.list_peers({{.name = a.logic->name, .node = "a", .up = false}}); // b sends a no bans.
  for (const auto* user : {"m\xFCller", "m\xF6ller"}) {
    a.logic->leases->create("\xFF", R"({"ttl":"1h"})", grant_of_banned_test(user),
                            [](const http_reply&) {});
    a.answer_one();
  }
  a.logic->leases->hand_over(true);
  exchange_bans(a, b);
  std::vector<std::string> users;
  b.logic->leases->collect_users(users);
  CHECK(users == std::vector<std::string>{"m\xF6ller"});
}

TEST_CASE("peer messages: bans have the bytes of the first release that sends them") {
  const auto m = msg::encode("a", msg::ban_changes{{{"ada", "room", 1ms, 2ms, 3ms}}, 7, true});
  CHECK(m.what + "|" + m.token + "|" + m.text == "bans|7 last|1 2 3 3 ada4 room");
  const auto ack = msg::encode("a", msg::ban_ack{7});
  CHECK(ack.what + "|" + ack.token == "bans_ack|7");
  CHECK(m.id + ack.id == 0);
}

} // namespace rig

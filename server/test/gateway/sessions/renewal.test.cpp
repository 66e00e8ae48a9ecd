// What `joins` learns at a renewal, and what becomes of a presence if it cannot decide.
// Also what a removal does to a page that is retrying its join.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

struct renewing_page {
  gateway_options with_grace() {
    gateway_options o;
    o.joins = [this](const request&, const answer& to) { asked.push_back(to); };
    o.leave_grace = 5s;
    o.client.max_channels = 2;
    return o;
  }
  /// A token is "USER.CLAIM".
  static admission read_token(const std::string& token) {
    auto x = grant::all();
    if (!token.starts_with('.')) x.subject = token.substr(0, token.find('.'));
    x.claims = {{"token", token}};
    return x;
  }
  renewing_page() = default;
  renewing_page(const renewing_page&) = delete;
  renewing_page& operator=(const renewing_page&) = delete;
  ~renewing_page() { asked.clear(); } // The answers post to the host.

  void pass() {
    asked.back().pass();
    a.settle();
  }
  void enter(const std::string& topic, const std::string& payload = R"({"key":"ada"})") {
    page->push(topic, "phx_join", payload);
    pass();
    if (!a.unanswered.empty()) a.answer_one();
  }
  void renew(const std::string& token, const std::string& topic = "room") {
    page->push(topic, "access_token", R"({"access_token":")" + token + "\"}");
  }
  void fail_in(const std::string& topic) {
    renew("." + topic, topic);
    asked.back().fail();
    a.advance(1s);
  }

  std::deque<answer> asked;
  host a{'a', {}, with_grace()};
  std::unique_ptr<browser> page =
      std::make_unique<browser>(a, client_setup{.check = read_token, .asks_joins = true});
};

TEST_CASE_METHOD(renewing_page, "renewal: only a channel that was admitted for its user has one") {
  enter("room", R"({"track":false})");
  for (const std::string token : {".new", "ada.new", "ada.again", "bob.new", "ada.new"}) {
    INFO(token);
    renew(token);
    CHECK(asked.back().user() == token.substr(0, token.find('.')));
    CHECK(asked.back().is_renewal() == token.ends_with("again"));
    pass();
  }
  page->push("hall", "phx_join");
  const auto first = asked.back();
  renew("ada.later");
  CHECK(asked.back().is_renewal());
  first.pass();
  a.settle();
  CHECK_FALSE(first.is_renewal());
  CHECK_FALSE(asked.back().is_renewal());
}

TEST_CASE_METHOD(renewing_page, "renewal: after a failure, the presence has its grace") {
  enter("room");
  fail_in("room");
  a.advance(3s);
  REQUIRE(page->count("phx_error") == 1);
  REQUIRE(a.untracks == 0);
  std::size_t untracks = 1;
  SECTION("it expires") { a.advance(1s); }
  SECTION("a failed rejoin does not prolong it") {
    page->push("room", "phx_join", R"({"key":"ada"})");
    asked.back().fail();
    a.advance(1s);
  }
  SECTION("a removal ends it") { a.logic->remove_here("room", "ada"); }
  SECTION("a disconnect ends it, and the attempts to rejoin") {
    a.logic->disconnect_here("ada");
    CHECK(page->frames.at(page->frames.size() - 2) == R"([null,null,"room","phx_error",{}])");
    CHECK(page->frames.back() == R"([null,null,"room","phx_close",{}])");
  }
  SECTION("a reloaded page replaces the presence") {
    page = std::make_unique<browser>(a);
    CHECK(a.untracks == 0);
    page->join("room", "ada");
  }
  SECTION("a rejoin updates the presence") {
    enter("room");
    CHECK(a.updates.size() == 1);
    untracks = 0;
  }
  CHECK(a.untracks == untracks);
  a.advance(1min);
  CHECK(a.untracks == untracks);
}

TEST_CASE_METHOD(renewing_page, "renewal: a refusal counts, whatever its reason is called") {
  enter("room");
  renew("ada.new");
  const bool is_dropped = GENERATE(false, true);
  if (is_dropped)
    asked.clear();
  else
    asked.back().refuse("no_answer");
  a.advance(1s);
  CHECK(a.untracks == (is_dropped ? 0 : 1));
}

TEST_CASE_METHOD(renewing_page, "renewal: some presences get no grace") {
  SECTION("one with a random key") {
    enter("room", "{}");
    fail_in("room");
  }
  SECTION("one over the limit on channels") {
    for (const auto* topic : {"a", "b", "c"}) {
      enter(topic);
      fail_in(topic);
    }
  }
  SECTION("one that is refused while its token changes again") {
    enter("room");
    for (const auto* token : {"ada.1", "ada.2"}) renew(token);
    asked.back().refuse("banned");
    a.advance(1s);
  }
  CHECK(a.untracks == 1);
}

TEST_CASE_METHOD(renewing_page,
                 "renewal: a refusal is logged in whole characters, without advice") {
  enter("room");
  renew("ada.demoted");
  const std::string start(99, 'x');
  asked.back().refuse(start + "\xC3\xA4");
  a.settle();
  REQUIRE(a.warnings.size() == 1);
  CHECK(a.warnings[0].ends_with(start + '"'));
}

struct retrying_page : renewing_page {
  void attempt(const std::string& topic = "room") {
    page->push(topic, "phx_join", R"({"key":"ada"})");
  }
  void fail_attempt(const std::string& topic = "room") {
    attempt(topic);
    asked.back().fail();
    a.settle();
  }
  void refuse_while_token_changes() {
    enter("room");
    for (const auto* token : {"ada.1", "ada.2"}) renew(token);
    asked.back().refuse("banned");
    a.settle();
  }
  void leave() { page->push("room", "phx_leave"); }
  void remove() { a.logic->remove_here("room", "ada"); }
  bool gets_in() {
    a.advance(1s);
    page->frames.clear();
    attempt();
    if (page->count(R"("status":"error")") != 0) return false;
    pass();
    while (!a.unanswered.empty()) a.answer_one();
    return page->count(R"("status":"ok")") == 1;
  }
};

TEST_CASE_METHOD(retrying_page, "a removal ends a join that is being retried") {
  SECTION("the handler has failed") { fail_attempt(); }
  SECTION("the handler has refused") {
    attempt();
    asked.back().refuse("full");
    a.settle();
  }
  SECTION("the tracker has refused") {
    attempt();
    pass();
    a.answer_one(errc::limit_reached);
  }
  SECTION("it was over the rate") {
    while (page->count("--join-rate") == 0) attempt("hall");
    attempt();
  }
  SECTION("the client has timed out, before or just after the gateway") {
    attempt();
    a.advance(GENERATE(3s, 10s));
    leave();
    a.advance(10s);
  }
  SECTION("a former member has timed out, because her rejection was stuck") {
    enter("room");
    fail_in("room");
    fail_attempt();
    leave();
    a.advance(GENERATE(0s, 50s));
  }
  SECTION("a former member has timed out, and her hidden tab retries late") {
    enter("room");
    fail_in("room");
    attempt();
    leave();
    a.advance(50s);
  }
  SECTION("a renewal has failed, and the stuck reply to the join has timed out") {
    enter("hall", R"({"track":false})");
    enter("room");
    renew(".new", "hall");
    asked.back().fail();
    a.settle();
    REQUIRE(page->count(R"("room","phx_error")") == 1);
    leave();
    a.advance(GENERATE(0s, 50s));
  }
  SECTION("it was refused while its token changed") { refuse_while_token_changes(); }
  SECTION("a renewal has failed, and then many other joins") {
    enter("room");
    fail_in("room");
    for (const auto* topic : {"a", "b", "c"}) fail_attempt(topic);
  }
  remove();
  CHECK(page->count("[null,null,") == 0); // That could hit a newer channel.
  CHECK_FALSE(gets_in());
  CHECK(page->count("phx_close") == 1);
  CHECK(gets_in()); // The client has been told, so this join is deliberate.
}

TEST_CASE_METHOD(retrying_page, "a removal spares a new join after the user's own leave") {
  SECTION("after a failed renewal") {
    enter("room");
    fail_in("room");
    leave();
  }
  SECTION("after the removal itself") {
    enter("room");
    fail_in("room");
    remove();
    leave();
  }
  SECTION("after a rejected join, and then its removal") {
    fail_attempt();
    remove();
    leave();
  }
  SECTION("it looked like a timeout, but no retry has followed") {
    if (GENERATE(false, true)) refuse_while_token_changes();
    attempt();
    leave();
    remove();
    a.advance(15s);
  }
  SECTION("after a timeout") {
    attempt();
    a.advance(10s);
    leave();
    leave();
  }
  remove();
  CHECK(page->count("[null,null,") == 0);
  CHECK(gets_in());
}

TEST_CASE_METHOD(retrying_page, "a removal spares a rejected client that does not retry") {
  fail_attempt();
  remove();
  a.advance(15s);
  SECTION("it joins again") { CHECK(gets_in()); }
  SECTION("its gateway stops") {
    a.logic->retire(true);
    CHECK(page->count("phx_close") == 0);
  }
}

TEST_CASE_METHOD(retrying_page, "a removal spares another user who takes over a rejected join") {
  if (GENERATE(false, true)) refuse_while_token_changes();
  enter("hall", R"({"track":false})");
  fail_attempt();
  remove();
  renew("bob.1", "hall");
  page->push("room", "phx_join");
  CHECK(page->count("phx_close") == 0);
  pass();
  CHECK(a.unanswered.size() == 1); // Bob's track
}

TEST_CASE_METHOD(retrying_page, "a user does not inherit the membership of the one before") {
  const std::string room = "realtime:room", join = R"({"config":{}})";
  enter(room, R"({"config":{},"access_token":"ada.1"})");
  renew("bob.1", room);
  REQUIRE(page->count("user_changed") != 0);
  page->push(room, "phx_join", join);
  asked.back().fail();
  a.settle();
  a.logic->remove_here(room, "bob");
  a.advance(15s);
  page->push(room, "phx_join", join);
  CHECK(page->count("phx_close") == 0);
}

TEST_CASE_METHOD(retrying_page, "a removed page does not retry on its next connection") {
  fail_attempt();
  SECTION("after a disconnect") { a.logic->disconnect_here("ada"); }
  SECTION("after a stop") {
    remove();
    a.logic->retire(true);
  }
  CHECK(page->closed);
  CHECK(page->frames.back() == R"([null,null,"room","phx_close",{}])");
}

TEST_CASE_METHOD(retrying_page, "in a deploy, a removal outlasts the retry that it has ended") {
  a.logic->removals.on_gateway_gone("b", false);
  fail_attempt();
  remove();
  CHECK_FALSE(gets_in());
  CHECK_FALSE(gets_in());
}

TEST_CASE_METHOD(retrying_page, "a disconnect spares a page that has given up that key") {
  const bool may_still_retry = GENERATE(true, false);
  SECTION("it left before the reply") {
    attempt();
    leave();
  }
  SECTION("its join was rejected") { fail_attempt(); }
  SECTION("its channel has failed") {
    enter("room");
    for (const auto* token : {".1", ".2"}) renew(token);
    asked.back().refuse("banned");
    a.settle();
    REQUIRE(page->count("phx_error") == 1);
  }
  a.advance(may_still_retry ? 14s : 15s);
  a.logic->disconnect_here("ada");
  CHECK(page->closed == may_still_retry);
}

TEST_CASE_METHOD(retrying_page, "a disconnect spares a user who was denied that key") {
  page = std::make_unique<browser>(a, client_setup{}, std::get<grant>(read_token("bob.1")));
  attempt();
  a.logic->disconnect_here("ada");
  CHECK_FALSE(page->closed);
}

} // namespace rig

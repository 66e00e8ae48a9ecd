// Handlers that answer late or never, and tokens that change while they decide.
#include "gateway/auth/rules.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

struct slow_application {
  gateway_options with_handlers() {
    gateway_options o;
    o.joins = o.events = [this](const request&, const answer& to) { asked.push_back(to); };
    o.reader_events = {"say"};
    o.departed = [this](std::uint64_t, std::string_view why) { departures.emplace_back(why); };
    return o;
  }
  static admission with_role(const std::string& token) {
    auto x = grant::all();
    x.claims = {{"role", token}};
    return x;
  }
  slow_application() = default;
  slow_application(const slow_application&) = delete;
  slow_application& operator=(const slow_application&) = delete;
  ~slow_application() { asked.clear(); } // The answers post to the host.

  std::deque<answer> asked;
  std::vector<std::string> departures;
  host a{'a', {.open_requests = 2}, with_handlers()};
};

TEST_CASE_METHOD(slow_application, "handlers: an event without an answer is rejected in time") {
  browser ada{a, {.asks_events = true}}, bob{a};
  for (auto* x : {&ada, &bob}) x->join("room");
  for (int i = 0; i < 3; ++i) ada.push("room", "said");
  asked.at(1).ok();
  a.advance(9999ms);
  CHECK(ada.frames.empty());
  a.advance(1ms);
  REQUIRE(ada.frames.size() == 3);
  auto frame = ada.frames.begin();
  for (const auto* text : {"timed_out", R"("ok")", "overloaded"}) CHECK((frame++)->contains(text));
  CHECK_FALSE(a.logic->handlers.delays_stop());
  asked.at(0).pass();
  a.advance(1s);
  CHECK(bob.count("said") == 0);
  CHECK(bob.count(R"("missed":1)") == 1);
}

TEST_CASE_METHOD(slow_application, "handlers: a client that may only read is not broadcast") {
  const bool may_broadcast = GENERATE(false, true);
  grant rights;
  rights.topics = {{"room", may_broadcast ? right::read | right::broadcast : 0U | right::read}};
  const auto rules = access_rules::parse({}).value();
  browser eve{a, {.asks_events = true, .options = &a.logic->options, .rules = &rules}, rights};
  browser bob{a};
  for (auto* x : {&eve, &bob}) x->join("room");
  eve.push("room", "say");
  const bool answers_first = GENERATE(false, true);
  if (answers_first) asked.at(0).ok();
  asked.at(0).broadcast("said", {});
  asked.at(0).ok();
  a.advance(1s);
  CHECK(bob.frames.size() == (may_broadcast ? 1 : 0));
  CHECK(eve.count("unauthorized") == (may_broadcast ? 0 : 1));
}

TEST_CASE_METHOD(slow_application,
                 "handlers: a stop that gives up on an event tells the listeners") {
  host b{'b'};
  a.meet(b);
  browser ada{a, {.asks_events = true}}, bob{b};
  for (auto* x : {&ada, &bob}) x->join("room");
  ada.push("room", "said");
  SECTION("it has timed out before") {
    a.advance(10s);
    a.logic->retire(true);
  }
  SECTION("it is open") {
    a.logic->retire(true);
    SECTION("at the timeout") { a.advance(10s); }
    SECTION("at the exit") { a.logic->say_bye(); }
  }
  a.deliver_to(b);
  b.advance(1s);
  CHECK(bob.count("phx_missed") >= 1);
}

TEST_CASE_METHOD(slow_application, "handlers: an exit reports the passed part of an open batch") {
  host b{'b'};
  a.meet(b);
  browser bob{b};
  bob.join("room");
  grant ada;
  ada.subject = "ada";
  a.logic->access.check_events(ada, {{news("room", 1)[0]}, {news("hall", 1)[0]}},
                               [](const auto&, const auto&) { FAIL("the batch is not open"); });
  asked.at(0).pass();
  a.settle();
  a.logic->say_bye();
  a.deliver_to(b);
  b.advance(1s);
  CHECK(bob.count("phx_missed") >= 1);
  CHECK(a.logic->count.broadcasts_dropped == 2);
}

TEST_CASE_METHOD(slow_application, "handlers: a verdict on an earlier token is not the last one") {
  browser ada{a, {.check = with_role, .asks_joins = true}};
  const auto pass = [this](std::size_t i) {
    asked.at(i).pass();
    a.settle();
  };
  const auto renew = [&](const std::string& x) {
    ada.push("room", "access_token", R"({"access_token":")" + x + "\"}");
  };
  ada.push("room", "phx_join", R"({"track":false})");
  pass(0);
  SECTION("for a join") {
    ada.push("hall", "phx_join", R"({"track":false})");
    renew("member");
    pass(1);
    CHECK(ada.count("hall") == 0);
    CHECK(asked.size() == 4);
  }
  SECTION("for a member") {
    for (const auto* token : {"staff", "member"}) renew(token);
    pass(1);
    const bool renews_again = GENERATE(false, true);
    if (renews_again) renew("guest");
    const auto why = GENERATE(as<std::string>{}, "no", "internal", "overloaded", "timed_out");
    asked.at(2).refuse(why);
    a.settle();
    const bool is_final = !renews_again && (why == "no" || why == "internal");
    CHECK(ada.count(is_final ? "phx_close" : "phx_error") == 1);
  }
}

TEST_CASE_METHOD(slow_application, "handlers: departed is called once") {
  {
    browser ada{a};
    ada.join("room", "ada");
    SECTION("a close") {}
    SECTION("a leave") { ada.push("room", "phx_leave"); }
    SECTION("a removal") { a.logic->remove_here("room", "ada"); }
    SECTION("a disconnect") { a.logic->disconnect_here("ada"); }
    a.advance(1s);
  }
  CHECK(departures.size() == 1);
}

TEST_CASE("handlers: many different exceptions slow the warnings down, and do not end them") {
  host a;
  for (int i = 0; i < 100; ++i) a.logic->warn_once(std::to_string(i), "authorize");
  a.logic->warn_once("another handler", "events");
  a.advance(1min);
  for (const auto* text : {"later", "too soon"}) a.logic->warn_once(text, "authorize");
  CHECK(a.warnings.size() == 66);
  CHECK(a.warnings.back() == "later");
}

} // namespace rig

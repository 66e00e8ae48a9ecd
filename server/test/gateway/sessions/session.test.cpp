// What a client gets between its admission and the tracker's reply, and after a rejection.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE("session: events during a join follow its reply, and those over the limit are reported") {
  host a{'a', {.held_events = 250}};
  const auto start_join = [&](browser& who) {
    who.push("room", "phx_join");
    for (const auto& x : news("room", 5)) a.logic->events->send(x);
    CHECK(who.frames.empty());
  };
  // However an earlier join ends, it gets no events and frees their memory.
  auto eve = std::make_unique<browser>(a);
  start_join(*eve);
  SECTION("rejected") {}
  SECTION("left") { eve->push("room", "phx_leave"); }
  SECTION("closed") { eve = std::make_unique<browser>(a); }
  a.answer_one(errc::limit_reached);

  browser ada{a};
  start_join(ada);
  a.answer_one();
  REQUIRE(ada.frames.size() == 4);
  auto frame = ada.frames.begin();
  for (const auto* text : {"phx_reply", R"("n":0)", R"("n":1)", R"("missed":3)"})
    CHECK((frame++)->contains(text));
  CHECK(eve->count("news") == 0);
}

TEST_CASE("session: an event during a join does not follow a later one of another channel") {
  host a;
  browser ada{a};
  ada.join("lobby");
  ada.push("room", "phx_join");
  for (const auto* topic : {"room", "lobby"}) a.logic->events->send(news(topic, 1).front());
  a.answer_one();
  CHECK(ada.count("news") == 1);
  CHECK(ada.count(R"("missed":1)") == 1);
}

TEST_CASE("session: a rejected track of realtime-js is retried for as long as it is wanted") {
  host a;
  browser ada{a};
  ada.push("realtime:a", "phx_join", R"({"config":{}})");
  ada.push("realtime:a", "presence", R"({"event":"track"})");
  for (const auto delay : {1s, 2s, 4s, 8s, 10s, 10s}) {
    a.answer_one(errc::limit_reached);
    a.advance(delay - 1ms);
    CHECK(a.unanswered.empty());
    a.advance(1ms);
    REQUIRE(a.unanswered.size() == 1);
  }
  CHECK(ada.count("phx_reply") == 2);
  CHECK(ada.count("phx_error") == 0);
  SECTION("success") { a.answer_one(); }
  SECTION("a permanent error") { a.answer_one(errc::too_large); }
  SECTION("an untrack during the retry") {
    ada.push("realtime:a", "presence", R"({"event":"untrack"})");
    a.answer_one(errc::limit_reached);
  }
  SECTION("a leave") {
    a.answer_one(errc::limit_reached);
    ada.push("realtime:a", "phx_leave");
  }
  a.advance(20s);
  CHECK(a.unanswered.empty());
}

TEST_CASE("session: only a new presence replaces a lingering one, with or without a prev_ref") {
  gateway_options options;
  options.leave_grace = 1h;
  host a{'a', {}, options};
  browser{a}.join("room", "ada");
  presence tab;
  tab.key = "ada";
  tab.who.replica.name = "b";
  if (GENERATE(false, true)) tab.prev_ref = rollcall::ref{};
  a.logic->sessions->on_diff({{"room", {join{tab}}, {leave{tab}}}});
  a.advance(1s);
  CHECK(a.untracks == 0);
  a.logic->sessions->on_diff({{"room", {join{tab}}, {}}});
  a.advance(1s);
  CHECK(a.untracks == 1);
}

} // namespace rig

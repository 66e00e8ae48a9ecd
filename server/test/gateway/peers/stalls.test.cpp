// One link between gateways delivers late. server/sim/gateway draws such stalls at random.
#include "gateway/peers/lease_desk.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE(
    "stalls: a starting gateway confirms a disconnect only for the gateways that it has met") {
  host a{'a', {}, {}, start_stage::alone}, b{'b'};
  a.logic->on_start_progress(start_stage::linked, true, {"b"});
  browser ada{b};
  ada.join("room", "ada");
  std::vector<std::string> unconfirmed{"no result"};
  a.logic->events->send(news("room", 1).front());
  a.logic->disconnect_key("ada", [&](const auto& nodes) { unconfirmed = nodes; });
  const bool is_in_time = GENERATE(true, false);
  for (auto* x : {&a, &b}) x->advance(is_in_time ? 2s : 5s);
  CHECK(unconfirmed == std::vector<std::string>{is_in_time ? "no result" : "b"});
  CHECK(a.logic->waits_for_peers());
  a.meet(b);
  a.deliver_to(b);
  b.deliver_to(a);
  CHECK(unconfirmed.empty() == is_in_time);
  CHECK(ada.closed);
  CHECK(ada.count("news") == 1);
}

TEST_CASE("stalls: a removal reaches a gateway that is met later, and spares later joins") {
  host a{'a'}, b{'b'};
  browser before{b};
  before.join("room", "ada");
  SECTION("a disconnect") { a.logic->disconnect_key("ada"); }
  SECTION("a removal") { a.logic->remove_key("room", "ada"); }
  b.advance(2s);
  browser after{b};
  after.join("room", "ada");
  a.advance(3s);
  a.meet(b);
  a.deliver_to(b);
  CHECK(before.count("phx_close") == 1);
  CHECK(after.count("phx_close") == 0);
}

TEST_CASE("stalls: a delayed copy of a removal spares a rejoin") {
  host origin{'a'}, third{'b'}, starting{'c'};
  browser before{starting};
  before.join("room", "ada");
  origin.meet(third);
  origin.logic->remove_key("room", "ada");
  origin.deliver_to(third);
  third.deliver_to(origin);
  for (auto* x : {&origin, &third}) x->meet(starting);
  third.deliver_to(starting);
  CHECK(before.count("phx_close") == 1);
  browser after{starting};
  after.join("room", "ada");
  origin.deliver_to(starting);
  CHECK(after.count("phx_close") == 0);
}

TEST_CASE("stalls: a disconnect waits for a starting gateway that only another one has met") {
  host origin{'a'}, third{'b'}, starting{'c'};
  browser ada{starting};
  ada.join("room", "ada");
  origin.meet(third);
  third.list_peers(
      {{origin.logic->name, "a"}, {.name = starting.logic->name, .node = "c", .open = false}});
  std::vector<std::string> unconfirmed{"no result"};
  origin.logic->disconnect_key("ada", [&](const auto& nodes) { unconfirmed = nodes; });
  origin.deliver_to(third);
  third.deliver_to(origin);
  const bool is_in_time = GENERATE(true, false);
  origin.advance(is_in_time ? 2s : 5s);
  CHECK(unconfirmed == std::vector<std::string>{is_in_time ? "no result" : "c"});
  origin.meet(starting);
  origin.deliver_to(starting);
  starting.deliver_to(origin);
  CHECK(unconfirmed.empty() == is_in_time);
  CHECK(ada.closed);
}

TEST_CASE("stalls: a lease is not denied before an introduced gateway has been asked") {
  host a{'a'}, starting{'c'};
  a.finds_leases = starting.finds_leases = false;
  unsigned status = 0;
  a.logic->leases->change(to_string(lease{0, first_lease_number + 1, 7}), false, {}, grant::all(),
                          [&](const http_reply& x) { status = x.status; });
  a.logic->on_message(msg::encode("third", msg::introduction{starting.logic->name, "c"}));
  a.advance(2s);
  CHECK(status == 0);
  a.meet(starting);
  a.advance(1s);
  a.deliver_to(starting);
  starting.deliver_to(a);
  CHECK(status == 404);
}

TEST_CASE("stalls: a gateway that drains waits until its peers have heard of it") {
  host a{'a'}, b{'b'};
  a.meet(b);
  a.logic->retire(true);
  a.deliver_to(b);
  CHECK(a.logic->waits_for_peers());
  SECTION("the peer responds") { b.deliver_to(a); }
  SECTION("the link is lost") { a.logic->on_link_lost("b"); }
  CHECK_FALSE(a.logic->waits_for_peers());
}

TEST_CASE("stalls: an earlier acknowledgment does not confirm a drain") {
  host a{'a'}, b{'b'};
  a.meet(b);
  a.logic->disconnect_key("ada");
  a.deliver_to(b);
  a.logic->retire(true);
  b.deliver_to(a);
  CHECK(a.logic->waits_for_peers());
  a.deliver_to(b);
  b.deliver_to(a);
  CHECK_FALSE(a.logic->waits_for_peers());
}

TEST_CASE("stalls: a stop names the gateways that have not confirmed a disconnect") {
  host a{'a'}, b{'b'};
  a.meet(b);
  std::vector<std::string> unconfirmed;
  a.logic->disconnect_key("ada", [&](const auto& nodes) { unconfirmed = nodes; });
  a.logic->say_bye();
  CHECK(unconfirmed == std::vector<std::string>{"b"});
}

TEST_CASE("stalls: the log spares a rejoin if another gateway has forwarded the removal") {
  host origin{'a'}, starting{'c'};
  origin.meet(starting);
  const auto id = origin.logic->others->next_entry_id();
  origin.logic->remove_key("room", "ada");
  starting.logic->on_message(msg::encode("third", msg::past_removal{{"room", "ada"}, {}, id}));
  starting.advance(1s);
  browser after{starting};
  after.join("room", "ada");
  origin.deliver_to(starting);
  CHECK(after.count("phx_close") == 0);
}

TEST_CASE("stalls: a disconnect holds on a gateway that hears of a drain late") {
  host origin{'a'}, draining{'b'}, next{'c'};
  origin.meet(draining);
  draining.meet(origin);
  browser{draining}.join("room", "ada");
  draining.logic->retire(true);
  origin.logic->disconnect_key("ada");
  next.logic->disconnect_here("ada");
  origin.advance(GENERATE(0ms, 2500ms));
  origin.deliver_to(draining);
  draining.deliver_to(origin);
  origin.deliver_to(next);
  for (auto* at : {&origin, &next}) {
    browser tab{*at};
    tab.push("room", "phx_join", R"({"key":"ada"})");
    CHECK(tab.count("phx_close") == 1);
  }
}

TEST_CASE("stalls: a lease stays in a stop until the other gateways show its successor") {
  host a{'a'}, b{'b'};
  a.meet(b);
  a.logic->leases->create("room", R"({"key":"ada","ttl":"1h"})", grant::all(),
                          [](const http_reply&) {});
  a.answer_one();
  a.logic->retire(false);
  for (int i = 0; i < 20; ++i) { // The tracker of b lists nothing.
    a.deliver_to(b);
    b.deliver_to(a);
    a.advance(100ms);
  }
  CHECK(a.untracks == 0);
  CHECK(a.logic->max_stop_time() == 5s);
  CHECK(a.logic->waits_for_peers());
  SECTION("it is shown there, and then here") {
    a.logic->on_message(msg::encode(b.logic->name, msg::shows_reply{{1}}));
    a.advance(100ms);
    CHECK(a.untracks == 0);
    a.show("room", "ada", "b");
  }
  SECTION("the link is lost") { a.logic->on_link_lost("b"); }
  SECTION("the peer hangs") { a.advance(8s); }
  for (int i = 0; i < 2; ++i) a.advance(100ms);
  CHECK(a.untracks == 1);
  CHECK_FALSE(a.logic->waits_for_peers());
}

TEST_CASE("stalls: a stop does not wait for the successor of a lease that has ended") {
  host a{'a'}, b{'b'};
  a.meet(b);
  b.meet(a);
  grant ada;
  ada.subject = "ada";
  ada.topics.emplace_back("room", static_cast<unsigned>(right::track));
  a.logic->leases->create("room", R"({"ttl":"4s"})", ada, [](const http_reply&) {});
  a.answer_one();
  a.logic->retire(false);
  const auto run_for = [&](millis time) {
    for (; time > 0ms; time -= 20ms) {
      a.deliver_to(b);
      b.deliver_to(a);
      for (auto* x : {&a, &b}) x->advance(20ms);
    }
  };
  const auto waited = GENERATE(100ms, 3000ms);
  run_for(waited);
  REQUIRE(a.untracks == 0);
  SECTION("the user is removed") {
    a.logic->remove_key("room", "ada");
    CHECK(a.untracks == 1);
  }
  SECTION("the lease is deleted at the heir") {
    b.answer_one();
    b.logic->leases->change(to_string(lease{0, first_lease_number + 1, 'a'}), true, {},
                            grant::all(), [](const http_reply&) {});
  }
  SECTION("the only heir is full") { b.answer_one(errc::limit_reached); }
  SECTION("the lease expires") {
    b.answer_one();
    run_for(4s - waited);
  }
  SECTION("the only heir stops, too") {
    b.answer_one();
    b.logic->retire(false);
  }
  run_for(200ms);
  CHECK(a.untracks == 1);
  for (auto* x : {&a, &b}) CHECK_FALSE(x->logic->leases->is_handing_over());
}

TEST_CASE("stalls: the end of an outdated copy does not end the handover of a lease") {
  host a{'a'}, b{'b'};
  a.meet(b);
  a.logic->leases->adopt(
      R"({"lease":"x","topic":"room","key":"ada","meta":{},"ttl":9000,"left":9000,"generation":1})");
  a.answer_one();
  a.logic->retire(false);
  for (const std::uint64_t generation : {1U, 2U}) {
    CHECK(a.untracks == 0);
    a.logic->on_message(msg::encode(b.logic->name, msg::lease_ended{"x", generation}));
  }
  CHECK(a.untracks == 1);
}

} // namespace rig

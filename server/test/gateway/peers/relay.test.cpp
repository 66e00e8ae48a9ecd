// What gateways send each other: events in batches and at the receiver's pace, removals, and
// forwarded long polls.
#include "gateway/shell/peer_inbox.hpp"
#include "gateway/transport/long_poll.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

struct two_gateways {
  explicit two_gateways(const load_limits& capacity = {}) : a('a', capacity), b('b', capacity) {
    a.meet(b);
    b.meet(a);
  }
  void exchange(instant::duration time = {}) {
    a.advance(time);
    b.advance(time);
    do {
      a.deliver_to(b);
      b.deliver_to(a);
    } while (!a.sent.empty());
  }

  host a, b;
};

TEST_CASE("relay: a lone event waits for nothing, and a stream travels in batches") {
  two_gateways x;
  browser listener{x.b};
  const bool listens = GENERATE(true, false);
  listener.join(listens ? "room" : "other");
  std::size_t messages = 0;
  for (int i = 0; i < 2000; ++i) {
    x.a.logic->events->send(news("room", 1)[0]);
    x.a.settle();
    if (i == 0) CHECK(x.a.sent.size() == 1);
    x.a.advance(1ms);
    x.b.advance(1ms);
    messages += x.a.sent.size();
    x.exchange();
  }
  CHECK(messages <= (listens ? 215 : 35));
  x.exchange(100ms);
  CHECK(listener.count("news") == (listens ? 2000 : 0));

  // A client that joins now misses nothing, though its gateway has had no listener.
  browser late{x.b};
  late.push("room", "phx_join", R"({"track":false})");
  x.a.logic->events->send(news("room", 1)[0]);
  x.exchange(100ms);
  CHECK(late.count("news") == 1);
}

TEST_CASE("relay: a gateway that is behind slows down the backend of another one") {
  two_gateways x;
  browser listener{x.b}, ada{x.b};
  listener.join("room");
  ada.join("other", "ada");
  const auto backlog = load_limits{}.min_backlog * 5;
  x.b.overload(backlog);
  bool done = false;
  x.a.logic->http_events->publish(news("room", 20'000), [&] { done = true; });
  x.exchange();
  CHECK(!done);
  CHECK(x.a.logic->count.broadcasts * 80 < load_limits{}.backend_unacknowledged);

  // The disconnect waits only for the events that were published before it.
  const auto before = x.a.logic->count.broadcasts;
  x.a.logic->disconnect_key("ada");
  x.a.deliver_to(x.b);
  x.b.recover(backlog);
  CHECK(ada.closed);
  CHECK(listener.frames.size() == before);

  for (int i = 0; i < 100 && listener.frames.size() < 20'000; ++i) x.exchange(10ms);
  CHECK(done);
  CHECK(listener.count("news") == 20'000);
  CHECK(listener.count("phx_missed") == 0);
}

TEST_CASE("relay: a gateway that hangs holds nobody back, and its log is limited") {
  load_limits capacity;
  capacity.relay_log = 1'000'000;
  two_gateways x{capacity};
  browser listener{x.b};
  listener.join("room");
  bool done = false;
  x.a.logic->http_events->publish(news("room", 20'000), [&] { done = true; });
  for (int i = 0; i < 20 && !done; ++i)
    for (auto* each : {&x.a, &x.b}) each->advance(timing::backend_patience);
  CHECK(done);
  x.a.sent.clear();
  for (int i = 0; i < 10; ++i) x.exchange(1s);
  CHECK(listener.count("news") + x.a.logic->count.broadcasts_dropped == 20'000);
  CHECK(listener.count("news") * 90 < capacity.relay_log);
  CHECK(listener.count("phx_missed") == 1);
}

TEST_CASE("relay: what a full inbox does not take is sent again") {
  load_limits capacity;
  capacity.relay_inbox = 10'000;
  two_gateways x{capacity};
  browser listener{x.b};
  listener.join("room");
  const auto backlog = capacity.min_backlog * 5;
  x.b.overload(backlog);
  x.a.logic->http_events->publish(news("room", 300), nullptr);
  x.a.deliver_to(x.b);
  x.b.recover(backlog);
  CHECK(listener.frames.size() * 90 < capacity.relay_inbox);
  for (int i = 0; i < 20; ++i) x.exchange(1s);
  CHECK(listener.frames.size() == 300);
}

TEST_CASE("relay: messages wait for the gateway's thread up to a limit") {
  host a;
  const auto inbox = std::make_shared<peer_inbox>(*a.logic);
  int accepted = 0, handled = 0;
  const auto task = [&](engine&) { ++handled; };
  while (inbox->put(load_limits::mib, task)) ++accepted;
  CHECK(accepted == 31);
  a.settle();
  CHECK(handled == accepted);
  CHECK(inbox->put(load_limits::mib, task));
}

TEST_CASE("relay: a removal closes the channels of one key in one topic, on all gateways") {
  two_gateways x;
  browser here{x.a}, there{x.b}, bob{x.b};
  for (auto* ada : {&here, &there})
    for (const auto* topic : {"room", "other"}) ada->join(topic, "ada");
  bob.join("room", "bob");
  std::optional<std::vector<std::string>> unconfirmed;
  x.a.logic->remove_key("room", "ada", [&](const auto& nodes) { unconfirmed = nodes; });
  CHECK(!unconfirmed);
  x.exchange();
  CHECK(unconfirmed == std::vector<std::string>{});
  for (auto* ada : {&here, &there}) {
    CHECK(ada->frames == std::vector<std::string>{R"([1,1,"room","phx_close",{}])"});
    CHECK(!ada->closed);
  }
  CHECK(bob.frames.empty());
}

/// Begins a long-poll session that listens to "room", and returns its token.
static std::string listen_by_long_poll(host& at) {
  auto token = begin_long_poll(at);
  at.logic->polls->post(token, R"([1,1,"room","phx_join",{"track":false}])", [](const auto&) {});
  return token;
}

TEST_CASE("relay: a forwarded POST whose response was lost is carried out once") {
  two_gateways x;
  browser listener{x.b};
  listener.join("room");
  const auto token = listen_by_long_poll(x.b);
  std::optional<std::string> response;
  x.a.logic->polls->post(token, R"([1,2,"room","line",{}])",
                         [&](const auto& json) { response = json; });
  x.a.deliver_to(x.b);
  // The sender's clock stands still, as that of a suspended process does for its timers.
  for (auto seconds = GENERATE(1, 12, 120); seconds != 0; --seconds) {
    x.b.logic->polls->poll(token, [](const auto&) {});
    x.b.advance(1s);
    x.b.sent.clear();
  }
  x.a.logic->on_link_restored("b");
  x.exchange();
  CHECK(response == R"({"status":200})");
  CHECK(listener.count("line") == 1);
}

TEST_CASE("relay: forwarded POSTs whose responses are not confirmed are limited") {
  gateway_options options;
  options.max_connections = 10;
  host a, b{'b', {}, options};
  a.meet(b);
  b.meet(a);
  browser listener{b};
  listener.join("room");
  const auto token = listen_by_long_poll(b);
  std::size_t refused = 0;
  const auto post = [&](std::string_view body) {
    a.logic->polls->post(token, body, [&](const auto& json) {
      if (json == R"({"status":500})") ++refused;
    });
  };

  for (std::size_t i = 0; i < options.max_connections + 16'384; ++i) post("\n");
  post(R"([1,2,"room","line",{}])");
  a.deliver_to(b);
  b.deliver_to(a);
  CHECK(refused == 1);
  CHECK(listener.count("line") == 0);
  REQUIRE(b.warnings.size() == 1);
  CHECK(b.warnings.front().contains("rejects further POSTs"));

  a.deliver_to(b); // the confirmations
  post(R"([1,3,"room","line",{}])");
  a.deliver_to(b);
  b.deliver_to(a);
  CHECK(refused == 1);
  CHECK(listener.count("line") == 1);
}

TEST_CASE(
    "relay: up to 1,024 forwarded requests wait for their sender, and each is carried out once") {
  host a, b{'b'};
  a.meet(b);
  browser listener{b};
  listener.join("room");
  const auto token = listen_by_long_poll(b);
  const auto ignore = [](const std::optional<std::string>&) {};

  const std::size_t requests = GENERATE(1U, 2000U);
  a.logic->polls->post(token, R"([1,2,"room","line",{}])", ignore);
  for (std::size_t i = 1; i < requests; ++i) a.logic->polls->post(token, "\n", ignore);
  a.deliver_to(b);
  b.meet(a);
  if (requests == 1) {
    // The repetition overtakes the copy that waits, and is answered and forgotten.
    a.logic->on_link_restored("b");
    a.deliver_to(b);
    b.deliver_to(a);
    a.deliver_to(b);
    b.advance(500ms);
  } else {
    b.advance(500ms);
    CHECK(b.sent.size() == 1024 + 1); // the responses, and the event for the other gateway
  }
  CHECK(listener.count("line") == 1);
}

TEST_CASE("relay: nobody waits for a gateway whose node has restarted without it") {
  host a{'a'}, b{'b'};
  const peer_gateway former{"former", "b", true, {1, 0}};
  a.list_peers({former});
  const bool restarted = GENERATE(true, false); // Otherwise two gateways share the node.
  a.list_peers({former, {b.logic->name, "b", true, {restarted ? 2U : 1U, 0}}});
  bool confirmed = false;
  a.logic->disconnect_key("ada", [&](const auto& silent) { confirmed = silent.empty(); });
  a.deliver_to(b);
  b.deliver_to(a);
  CHECK(confirmed == restarted);
}

struct removal_replies {
  using nodes = std::vector<std::string>;

  relay::confirmation note() {
    return [this](const nodes& unconfirmed) { all.push_back(unconfirmed); };
  }

  std::vector<nodes> all;
};

TEST_CASE_METHOD(removal_replies,
                 "relay: a silent gateway costs one wait, until it answers again") {
  two_gateways x;
  browser ada{x.b};
  ada.join("room", "ada");
  if (GENERATE(true, false)) x.a.logic->on_link_lost("b");
  x.a.logic->disconnect_key("eve", note());
  x.a.advance(4s);
  x.a.logic->disconnect_key("bob", note());
  CHECK(all.empty());
  x.a.advance(1s);
  x.a.logic->remove_key("room", "ada", note());
  CHECK(all == std::vector(3, nodes{"b"}));

  x.a.sent.clear();
  x.exchange(2s);
  CHECK(ada.count("phx_close") == 1);
  all.clear();
  x.a.logic->disconnect_key("eve", note());
  x.exchange(4s);
  CHECK(all == std::vector(1, nodes{}));
}

TEST_CASE_METHOD(removal_replies,
                 "relay: beside a silent gateway, a reply still waits for the others") {
  const bool is_starting = GENERATE(true, false);
  host a{'a', {}, {}, start_stage::alone}, b{'b'}, silent{'c'};
  a.logic->on_start_progress(is_starting ? start_stage::linked : start_stage::complete, true,
                             {"b", "c"});
  a.meet(b);
  if (!is_starting) a.meet(silent);
  for (const auto wait : {5s, 0s}) {
    all.clear();
    a.logic->disconnect_key("eve", note());
    a.deliver_to(b);
    CHECK(all.empty());
    b.deliver_to(a);
    a.advance(wait);
    CHECK(all == std::vector(1, nodes{"c"}));
  }
}

TEST_CASE("relay: a removal with an early reply holds for the users of a gateway that then fails") {
  two_gateways x;
  x.a.logic->disconnect_key("eve");
  x.a.advance(5s);
  x.a.logic->disconnect_key("ada");
  x.a.advance(4s);
  x.a.logic->on_link_lost("b");
  CHECK(x.a.logic->removals.keeps_out("room", "ada", x.a.time));
}

} // namespace rig

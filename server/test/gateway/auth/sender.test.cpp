// The sender of an event, reserved names, and the key of a guest.
#include "gateway/auth/sender.hpp"

#include "gateway/auth/rules.hpp"
#include "gateway/channels/client.hpp"
#include "test/support/matchers.hpp"

#include <chrono>

using namespace rollcall::gateway;

namespace {

/// A guest in the topic `room`. A token is the name of a user.
struct vouched_client {
  explicit vouched_client(serializer form = serializer::v2, bool asks_events = false)
      : machine(options.client, guest(), [this] { return std::to_string(++keys); },
                {form, user, false, asks_events, std::chrono::seconds{10}, nullptr, &options,
                 &rules}) {}

  static grant guest() {
    grant x;
    x.topics = {{"room", 7}};
    x.guest = true;
    return x;
  }
  static admission user(const std::string& token) {
    auto x = guest();
    x.guest = false;
    x.subject = token;
    x.claims = {{"name", token}};
    return x;
  }
  actions send(const std::string& event, const std::string& payload) {
    return machine.receive(R"(["1","2","room",")" + event + "\"," + payload + "]", now);
  }
  /// Returns the tail of the broadcast, or otherwise the last reply.
  static std::string outcome(const actions& all) {
    for (const auto& x : all)
      if (const auto* sent = std::get_if<broadcast>(&x)) return sent->tail;
    return std::get<send_text>(all.back()).text;
  }

  gateway_options options = [] {
    gateway_options x;
    x.event_sender = true;
    x.backend_events = {"Kick", "admin:*"};
    x.meta_claims = {"name"};
    x.client.update_rate = 1000;
    return x;
  }();
  access_rules rules;
  instant now = instant{} + std::chrono::hours{1};
  int keys = 0;
  client machine;
};

} // namespace

TEST_CASE_METHOD(vouched_client, "sender: it is appended, and follows the token", "[gateway]") {
  send("phx_join", R"({"track":false})");
  CHECK(outcome(send("a", " { } "))
        == R"("room","a", { "phx_sender":{"key":"guest:1","guest":true}}])");
  send("access_token", R"({"access_token":"a\"b"})");
  CHECK(outcome(send("a", R"({"x":{"phx_sender":1.50},"y":"{"})"))
        == R"("room","a",{"x":{"phx_sender":1.50},"y":"{","phx_sender":{"key":"a\"b"}}])");
  const auto service = decide(grant::all(), {.what = access_to::broadcast, .way = way_in::socket});
  CHECK(sender_json(service, "chosen") == R"({"key":"chosen"})");
  CHECK(sender_json(service, "") == R"({"key":null})");
}

TEST_CASE_METHOD(vouched_client, "sender: no spelling gets past the checks", "[gateway]") {
  send("phx_join", R"({"track":false})");
  for (const char* payload : {R"({"phx_sender":1})", R"({"payload": {"phx_sender":1}})",
                              R"({"a":"\"","phx\u005fsender" :null})"})
    CHECK_THAT(outcome(send("a", payload)), ContainsSubstring("the gateway sets the field"));
  for (const char* name : {"kick", "KICK", R"(\u212Aick)", R"(k\u0130ck)", "admin:", "Admin:x"}) {
    INFO(name);
    const auto event = "\"" + std::string{name} + "\"";
    CHECK_THAT(outcome(send(name, "{}")), ContainsSubstring("reserves this event"));
    CHECK_THAT(outcome(send("broadcast", R"({"event" : )" + event + R"(,"event":"a"})")),
               ContainsSubstring("reserves this event"));
    CHECK_THAT(outcome(send("Broadcast", R"({"event":7,"\u0065vent":)" + event + "}")),
               ContainsSubstring("reserves this event"));
  }
  CHECK_THAT(outcome(send("kicks", R"({"event":"kick"})")), ContainsSubstring("phx_sender"));
  CHECK_FALSE(check_event(options, "room", "kick", "{}", true));
  CHECK_FALSE(check_event({}, "room", "kick", R"({"phx_sender":1})", false));
}

TEST_CASE("sender: a frame of version 1 cannot hide a second payload", "[gateway]") {
  vouched_client x{serializer::v1};
  x.machine.receive(R"({"topic":"room","event":"phx_join","payload":{"track":false}})", x.now);
  for (const std::string hidden : {R"({"phx_sender":1})", R"({"event":"kick"})", "7"})
    CHECK_THAT(x.outcome(x.machine.receive(R"({"topic":"room","event":"broadcast","payload":)"
                                               + hidden + R"(,"p\u0061yload":{}})",
                                           x.now)),
               ContainsSubstring(R"("status":"error")"));
}

TEST_CASE("sender: an event that the application passes on has one", "[gateway]") {
  vouched_client x{serializer::v2, true};
  x.send("phx_join", R"({"track":false})");
  const auto asked = std::get<ask_application>(x.send("a", "{}").front());
  CHECK_THAT(x.outcome(x.machine.answered(asked.channel, asked.number, {}, x.now)),
             ContainsSubstring(R"("phx_sender":{"key":"guest:1")"));
}

TEST_CASE("claims: an update that waits for its turn has them", "[gateway]") {
  vouched_client x;
  x.send("phx_join", R"({"track":false})");
  x.send("access_token", R"({"access_token":"ada"})");
  const auto tracking = std::get<start_tracking>(x.send("phx_join", "{}").back());
  CHECK(tracking.meta.to_json() == R"({"name":"ada"})");
  x.machine.tracked(tracking.channel, {"ref", {}}, x.now);
  while (!x.send("update", R"({"name":"bob"})").empty()) {
  }
  const auto late = x.machine.wake(x.now + std::chrono::seconds{1});
  REQUIRE(late.size() == 1);
  CHECK(std::get<update_meta>(late.front()).meta.to_json() == R"({"name":"ada"})");
}

TEST_CASE("claims: a token that overtakes a join still gets into its meta", "[gateway]") {
  const auto with_role = [](const std::string& role) {
    auto rights = grant::all();
    rights.subject = "ada";
    rights.claims = {{"role", role}};
    return rights;
  };
  gateway_options options;
  options.meta_claims = {"role"};
  const access_rules rules;
  client c{options.client,
           with_role("first"),
           nullptr,
           {.check = with_role, .asks_joins = true, .options = &options, .rules = &rules}};
  const auto now = instant{} + std::chrono::hours{1};
  const auto send = [&](const std::string& rest) { return c.receive(R"(["1","2",)" + rest, now); };
  const auto join = [&](const std::string& rest) {
    return std::get<ask_application>(send(rest).at(0)).channel;
  };
  c.answered(join(R"("other","phx_join",{"track":false}])"), 0, {}, now);
  const auto id = join(R"("room","phx_join",{}])");
  send(R"("other","access_token",{"access_token":"second"}])");
  c.answered(id, 0, {}, now); // That answer is outdated.
  const auto tracking = std::get<start_tracking>(c.answered(id, 0, {}, now).at(0));
  CHECK(tracking.meta.to_json() == R"({"role":"second"})");
  send(R"("other","access_token",{"access_token":"third"}])");
  c.tracked(id, {"ref", {}}, now);
  REQUIRE(c.wake_time() <= now);
  const auto refresh = std::get<update_meta>(c.wake(now).at(0));
  CHECK(refresh.meta.to_json() == R"({"role":"third"})");
  const tracker_answer rejected{{}, "too_large"};
  SECTION("the client gets no reply, and a later error is its own") {
    CHECK(c.updated(id, "room", refresh.ref, {"ref", {}}).empty());
    c.updated(id, "room", R"("3")", rejected);
    CHECK(c.has_channel(id));
  }
  SECTION("the channel fails if a rejected update has taken the place of the new claims") {
    CHECK(c.replaced(refresh).empty());
    c.updated(id, "room", R"("3")", rejected);
    CHECK_FALSE(c.has_channel(id));
  }
}

TEST_CASE_METHOD(vouched_client, "guest: its key is random and its own", "[gateway]") {
  CHECK_THAT(outcome(send("phx_join", R"({"key":"guest:2"})")),
             ContainsSubstring("cannot choose its key"));
  CHECK(std::get<start_tracking>(send("phx_join", "{}").back()).key == "guest:1");
  CHECK(machine.is_anonymous("room")); // so that a reloaded page is not shown twice
}

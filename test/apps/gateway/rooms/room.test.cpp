// What a room sends in cases that real clients rarely meet.
#include "test/apps/gateway/engine_rig.hpp"
#include "test/catch.hpp"

namespace rig {

TEST_CASE("room: events during a join are delivered unless the backend has overtaken them") {
  host a;
  browser ada{a};
  ada.join("lobby");
  ada.push("room", "phx_join");
  for (const auto* topic : {"lobby", "room"}) a.logic->events->send(news(topic, 1).front());
  for (const auto* topic : {"room", "lobby"})
    a.logic->events->send_client_event(topic, news(topic, 1).front().tail, nullptr);
  a.answer_one();
  CHECK(ada.count("news") == 4);
  CHECK(ada.count("missed") == 0);
}

TEST_CASE("room: the dialect of Supabase gets every leave in a diff") {
  host a;
  browser phone{a};
  phone.push("realtime:1", "phx_join", R"({"config":{}})");
  a.advance(1s);
  std::vector<presence> all(70);
  for (std::size_t i = 0; i < all.size(); ++i) {
    all[i].key = "user" + std::to_string(i);
    all[i].ref.clock = i + 1;
  }
  a.logic->on_diff({{"realtime:1", std::vector<join>(all.begin(), all.end()), {}}});
  a.advance(1s);
  SECTION("a diff that is larger than the state") {
    a.logic->on_diff({{"realtime:1", {}, std::vector<leave>(all.begin(), all.end())}});
  }
  SECTION("a new state of the tracker") {
    a.logic->topics->on_state("realtime:1", a.last_subscription, {});
  }
  a.advance(1s);
  CHECK(phone.count(R"("leaves":{"user0")") == 1);
}

} // namespace rig

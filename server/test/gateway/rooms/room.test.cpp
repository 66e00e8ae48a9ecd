// What a room sends in cases that real clients rarely meet.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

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
  std::vector<join> joins;
  std::vector<leave> leaves;
  for (const auto& x : all) {
    joins.push_back({x});
    leaves.push_back({x});
  }
  a.logic->on_diff({{"realtime:1", joins, {}}});
  a.advance(1s);
  SECTION("a diff that is larger than the state") {
    a.logic->on_diff({{"realtime:1", {}, leaves}});
  }
  SECTION("a new state of the tracker") {
    a.logic->topics->on_state("realtime:1", a.last_subscription, {});
  }
  a.advance(1s);
  CHECK(phone.count(R"("leaves":{"user0")") == 1);
}

TEST_CASE("room: a listener that is behind keeps nobody else from the real ref of a new profile") {
  gateway_options options;
  std::string name = "Bob";
  options.fetch = [&](const auto&, const auto& done) { done({{"bob", {{"name", name}}}}); };
  host a{'a', {}, options};
  browser ada{a}, slow{a};
  for (auto* x : {&ada, &slow}) x->join("room");
  std::uint64_t clock = 0;
  const auto track = [&](const std::string& key, const meta& data = {}) {
    presence x;
    x.key = key;
    x.meta = data;
    x.ref.clock = ++clock;
    a.logic->on_diff({{"room", {join{x}}, {}}});
    a.advance(1s);
    return to_string(x.ref);
  };
  const auto first_tab = track("bob");
  slow.stalls = true;
  for (int i = 0; i < 1000 && a.logic->count.resyncs == 0; ++i)
    track("cy", {{"text", std::string(60'000, 'x')}});
  name = "Robert";
  track("bob");
  const auto wanted = R"("joins":{"bob":{"metas":[{"name":"Robert","phx_ref":")" + first_tab + '"';
  CHECK(ada.frames.back().contains(wanted));
  CHECK(slow.count("Robert") == 0);
  slow.read_all();
  a.advance(1s);
  CHECK(slow.frames.back().contains(wanted));
}

} // namespace rig

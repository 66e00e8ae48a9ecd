// `resolve` returns the handles of tracked actors.
#include "test/actors/virtual_nodes.hpp"

#include <map>

using namespace fixture;

TEST_CASE("one message resolves many actors, but only with the correct node and incarnation") {
  two_nodes net;
  auto &a = net.a, &b = net.b;
  const auto ada = net.idle("a"), eve = net.idle("a"), bob = net.idle("b");
  REQUIRE(a.track(ada, "room", "ada"));
  REQUIRE(a.track(eve, "room", "eve"));
  REQUIRE(b.track(bob, "room", "bob"));
  REQUIRE(a.track_lease("room", "lease", {}, 1min));
  CHECK(net.run_until([&] { return a.count("room") == 4; }));
  std::map<std::string, rollcall::pid> who;
  for (const auto p : a.list("room")) who[std::string{p.key()}] = p.who();
  // The id of an actor on a, combined with the replica of b.
  auto mistaken = who["bob"];
  mistaken.actor = ada.id();
  auto old_life = who["ada"];
  --old_life.replica.inc.start_us;
  net.crash("b");
  const auto reply = net.ask<rollcall::resolve_reply>(
      "a", a.as_actor(),
      rollcall::resolve_msg{{who["eve"], mistaken, old_life, who["lease"], who["ada"]}});
  REQUIRE(reply);
  REQUIRE(reply->actors.size() == 5);
  const auto handle = [](const caf::actor& x) { return caf::actor_cast<caf::strong_actor_ptr>(x); };
  CHECK(reply->actors[0].handle == handle(eve));
  CHECK(reply->actors[1].code == errc::unreachable);
  CHECK(reply->actors[2].code == errc::nopresence);
  CHECK(reply->actors[3].code == errc::nopresence);
  CHECK(reply->actors[4].handle == handle(ada));
  CHECK(code(net.ask<rollcall::resolve_reply>(
            "a", a.as_actor(), rollcall::resolve_msg{std::vector<rollcall::pid>(5000, who["ada"])}))
        == errc::limit_reached);
}

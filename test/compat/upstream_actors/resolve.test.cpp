// Tracked actors of other nodes are known by their pids; `resolve` returns their handles.
#include "test/actors/virtual_nodes.hpp"

using namespace fixture;

TEST_CASE("an actor of another node is known by its pid, and resolve returns its handle") {
  two_nodes net;
  const auto &a = net.a, &b = net.b;
  auto remote = net.idle("b");
  REQUIRE(b.track(remote, "t", "bob"));
  REQUIRE(net.run_until([&] { return a.count("t") == 1; }));
  const auto who = a.list("t").to_vector().at(0).who;
  CHECK(who.replica.name == "b");
  CHECK(who.actor == remote.id());
  auto got = a.resolve(who);
  if (!got) FAIL(rollcall::render(got.error()));
  const auto handle = caf::actor_cast<caf::actor>(*got);

  // The handle belongs to that actor.
  CHECK(net.ask<std::int32_t>("a", handle, std::int32_t{41}).value() == 41);

  // Node a can neither track nor change it, by handle or by pid.
  const auto& t = a;
  CHECK(code(t.track(handle, "t", "bob")) == errc::not_local);
  CHECK(code(t.update(handle, "t", "bob", meta{})) == errc::not_local);
  CHECK(code(t.untrack(handle, "t", "bob")) == errc::not_local);
  CHECK(code(t.untrack(handle)) == errc::not_local);
  CHECK(code(t.update(who, "t", "bob", meta{})) == errc::not_local);
  CHECK(code(t.untrack(who, "t", "bob")) == errc::not_local);
  CHECK(keys(a.list("t")) == "bob");
  CHECK(keys(b.list("t")) == "bob");

  // After its untrack the actor is not found any more.
  REQUIRE(b.untrack(remote));
  CHECK(code(a.resolve(who)) == errc::nopresence);
  auto nobody = who;
  nobody.replica.name = "nobody";
  const auto e = code(a.resolve(nobody));
  CHECK((e == errc::unreachable || e == errc::nopresence));
}

// What handlers, subscribers and rosters are told. schedules/histories.cpp checks it at random.
#include "test/support/fixture.hpp"

#include <atomic>

using namespace fixture;

TEST_CASE("a view that lists a roster ends right, although the roster has skipped changes") {
  struct stalls : rollcall::roster_handler {
    void handle_metas(const std::string& /*topic*/, const rollcall::roster_diff& changes,
                      const rollcall::roster_metas& /*now*/) override {
      if (changes.joins.contains("stall")) go.get_future().wait();
      leaves += changes.leaves.size();
    }
    std::promise<void> go;
    std::atomic<std::size_t> leaves{0};
  };
  std::mutex mutex;
  std::set<rollcall::ref> view;
  std::atomic<std::size_t> counted{0};
  test_system system;
  const auto lobby = system.started({.pool_size = 1, .limits = {.subscriber_credit = 2}});
  const auto handler = std::make_shared<stalls>();
  const rollcall::scoped_roster people{*rollcall::roster::start(lobby, handler)};
  const auto actor = system.idle();
  for (const auto* key : {"stall", "1", "2", "3", "4"}) CHECK(lobby.track(actor, "other", key));
  CHECK(lobby.track(actor, "room", "visitor"));

  const auto apply = [&](const rollcall::roster_diff& changes) {
    const std::lock_guard guard{mutex};
    for (const auto& [key, entry] : changes.leaves) view.erase(entry.metas.at(0).ref);
    for (const auto& [key, entry] : changes.joins) view.insert(entry.metas.at(0).ref);
  };
  people->subscribe("room", [&](const rollcall::roster_diff& changes) {
    counted += changes.joins.size() - changes.leaves.size();
  });
  people->subscribe("room", apply);
  apply({"room", people->list("room"), {}});
  CHECK(view.size() == 1);
  std::set<rollcall::ref> right;
  SECTION("a leave") { CHECK(lobby.untrack(actor, "room", "visitor")); }
  SECTION("an update") {
    CHECK(lobby.update(actor, "room", "visitor", meta{{"away", true}}));
    right.insert(lobby.list("room").to_vector().at(0).ref);
  }
  handler->go.set_value();
  CHECK(eventually([&] {
    const std::lock_guard guard{mutex};
    return view == right;
  }));
  CHECK(counted == right.size());
  CHECK(handler->leaves == 0);
}

TEST_CASE("an observer that is too slow loses events, and that is logged") {
  const notice_kinds notices;
  std::promise<void> go;
  test_system system;
  const auto lobby = system.started({}, scripted_handler({.info = [](auto&&...) { throw 1; }}));
  REQUIRE(lobby.observe([until = go.get_future().share()](const auto&) { until.wait(); }));
  for (int i = 0; i < 65'538; ++i)
    rollcall::compat::anon_send(lobby.shard(0), rollcall::info_msg{});
  CHECK(eventually([&] { return notices.count("slow_subscriber") == 1; }));
  go.set_value();
}

TEST_CASE("the handler of a restarted shard gets many topics in one diff") {
  notes sizes;
  test_system system;
  const auto note = [&](const auto& /*context*/, const rollcall::diff& changes) {
    sizes.add(std::to_string(changes.size()));
  };
  const auto lobby =
      system.started({.pool_size = 1, .limits = {.batch = 100}}, scripted_handler({.diff = note}));
  const auto actor = system.idle();
  for (int i = 0; i < 250; ++i) REQUIRE(lobby.track(actor, std::to_string(i), "ada"));
  caf::anon_send_exit(lobby.shard(0), caf::exit_reason::kill);
  REQUIRE(eventually([&] { return sizes.get().size() >= 253; }));
  CHECK(sizes.count("100") == 2);
  CHECK(sizes.count("50") == 1);
}

TEST_CASE("updates that wait together keep their own diffs, and the order of their replies") {
  notes diffs;
  notes replies;
  std::promise<void> go;
  test_system system;
  const auto lobby = system.started({.pool_size = 1}, blocks_on_info(go));
  const auto actor = system.idle();
  REQUIRE(lobby.track(actor, "room", "ada"));
  REQUIRE(lobby.subscribe(rollcall::on_all(),
                          {.diff = [&](auto, const auto& changes) { diffs.add(brief(changes)); }}));
  rollcall::compat::anon_send(lobby.shard(0), rollcall::info_msg{});
  system.get().spawn([&](caf::event_based_actor* self) {
    for (int i = 0; i < 100; ++i) {
      const auto name = std::to_string(100 + i);
      const rollcall::update_msg call{actor.address(), "room", i % 10 == 9 ? "bob" : "ada", {}};
      rollcall::send_request(self, lobby.shard(0), call, caf::infinite)
          .then([&replies, name](const rollcall::update_reply&) { replies.add(name); },
                [&replies, name](const caf::error&) { replies.add(name); });
    }
    go.set_value();
  });
  REQUIRE(eventually([&] { return replies.get().size() == 100; }));
  CHECK(std::ranges::is_sorted(replies.get()));
  CHECK(eventually([&] { return diffs.count("-ada +ada") == 90; }));
}

// Calls whose types and members a program spells out, where other tests write `auto` or a lambda.
#include "rollcall/metrics.hpp"
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

#include <iostream>
#include <sstream>
#include <stdexcept>

using namespace fixture;

TEST_CASE("a presence is resolved, updated and untracked by messages with its pid", "[spelled]") {
  test_system system;
  const auto t = system.started({.name = "hall", .pool_size = 2});
  const auto ada = system.idle();
  const auto joined = t.track(ada, "room", "ada");
  REQUIRE(joined);
  const auto list = t.list("room");
  const rollcall::presence_list::const_iterator first = list.begin();
  const rollcall::presence_list::value_type entry = *first;
  const rollcall::pid who = entry.who();

  const auto resolved =
      ask<rollcall::resolve_reply>(system.get(), t.as_actor(), rollcall::resolve_msg{{who}});
  REQUIRE(resolved);
  const rollcall::resolved_actor& found = resolved->actors.at(0);
  CHECK(found.handle == caf::actor_cast<caf::strong_actor_ptr>(ada));

  const auto updated = ask<rollcall::update_reply>(
      system.get(), t.as_actor(), rollcall::update_pid_msg{who, "room", "ada", {{"n", 2}}});
  REQUIRE(updated);
  CHECK(updated->prev_ref == *joined);
  CHECK(t.list("room").to_vector().at(0).meta == meta{{"n", 2}});
  CHECK(tell(system.get(), t.as_actor(), rollcall::untrack_pid_msg{who, "room", "ada"})
        == errc::none);
  CHECK(t.count("room") == 0);
}

TEST_CASE("a lease by message lasts at most max_lease_ttl, and none begins during a drain",
          "[spelled]") {
  test_system system;
  const auto t = system.started({.name = "hall"});
  const auto lease_for = [&](rollcall::millis ttl) {
    const rollcall::track_lease_msg request{.topic = "room",
                                            .key = "lamp",
                                            .meta = {},
                                            .ttl_ms = static_cast<std::uint64_t>(ttl.count())};
    return code(ask<rollcall::lease_reply>(system.get(), t.as_actor(), request));
  };
  CHECK(lease_for(rollcall::max_lease_ttl) == errc::none);
  CHECK(lease_for(rollcall::max_lease_ttl + 1ms) == errc::bad_lease);
  CHECK(tell(system.get(), t.as_actor(), rollcall::drain_msg{.lease_ms = 600'000}) == errc::none);
  CHECK(lease_for(1h) == errc::draining);
}

TEST_CASE("a typed subscriber gets the state and the diffs of a spawned tracker", "[spelled]") {
  test_system system;
  const auto actor = system.get().spawn<rollcall::tracker_impl>(
      rollcall::tracker_options{.name = "hall"}, rollcall::tracker_impl::any_node{});
  const auto found = rollcall::find_tracker(actor);
  REQUIRE(found);
  const rollcall::scoped_tracker owner{*found};
  const auto t = found->with_timeout(patience);
  CHECK(t.timeout() == patience);
  const auto heard = std::make_shared<notes>();
  using listener = rollcall::compat::typed_actor<caf::result<void>(rollcall::state_msg),
                                                 caf::result<void>(rollcall::diff_msg)>;
  const auto subscriber =
      system.get().spawn([heard](listener::pointer /*self*/) -> listener::behavior_type {
        return {[heard](const rollcall::state_msg& /*state*/) { heard->add("state"); },
                [heard](const rollcall::diff_msg& x) { heard->add(brief(*x.changes)); }};
      });
  system.adopt(caf::actor_cast<caf::actor>(subscriber));
  REQUIRE(t.subscribe_actor(subscriber, rollcall::on_topic("room")));
  REQUIRE(t.track(system.idle(), "room", "ada"));
  CHECK(eventually([&] { return heard->get() == std::vector<std::string>{"state", "+ada"}; }));
}

TEST_CASE("callbacks and results can be stored under the names of their types", "[spelled]") {
  const notice_kinds notices; // keeps the handler's exception off stderr
  const auto heard = std::make_shared<notes>();
  test_system system;
  const auto t = system.started(
      {.name = "hall"},
      scripted_handler({.diff = [](const auto&, const auto&) { throw std::runtime_error{"no"}; }}));
  const rollcall::event_callback on_event = [heard](const rollcall::tracker_event& x) {
    heard->add(to_string(x.kind));
  };
  const auto observer = t.observe(on_event);
  const auto roster = rollcall::roster::start(t);
  REQUIRE(roster);
  const rollcall::roster::callback on_diff = [heard](const rollcall::roster_diff& x) {
    for (const auto& [key, entry] : x.joins) heard->add(key);
  };
  roster->subscribe("room", on_diff);
  REQUIRE(t.track(system.idle(), "room", "ada", {{"n", 1}}));
  CHECK(eventually([&] { return heard->count("handler_failed") > 0 && heard->count("ada") > 0; }));
  const rollcall::roster_entry ada =
      roster->get_by_key("room", "ada").value_or(rollcall::roster_entry{});
  CHECK(ada.metas.size() == 1);

  const auto metrics = rollcall::metrics_of(t);
  const auto busy = std::find_if(metrics.begin(), metrics.end(),
                                 [](const auto& x) { return x.name == "rollcall_busy_seconds"; });
  REQUIRE(busy != metrics.end());
  const rollcall::metric_bucket& all = busy->buckets.back();
  CHECK(all.count > 0);
}

TEST_CASE("a virtual cluster configures each node before it runs its program", "[spelled]") {
  const rollcall::testing::cluster::node_config configure = [](caf::actor_system_config& cfg) {
    caf::put(cfg.content, "shop.shelves", 7);
  };
  const auto shelves = std::make_shared<notes>();
  const rollcall::testing::cluster::node_main program = [shelves](caf::actor_system& system,
                                                                  const auto& /*options*/) {
    shelves->add(std::to_string(caf::get_or(system.config().content, "shop.shelves", 0)));
  };
  rollcall::testing::cluster cluster{1, 2, program, configure};
  CHECK(cluster.run_until([&] { return shelves->count("7") == 2; }));
}

TEST_CASE("a config says whether it has printed the help", "[spelled]") {
  rollcall::config quiet;
  REQUIRE_FALSE(quiet.parse({"--rollcall.pool-size=2"}));
  CHECK_FALSE(quiet.helptext_printed());
  rollcall::config asked;
  std::ostringstream help;
  auto* const original = std::cout.rdbuf(help.rdbuf());
  const auto why = asked.parse({"--help"});
  std::cout.rdbuf(original);
  CHECK_FALSE(why);
  CHECK(asked.helptext_printed());
}

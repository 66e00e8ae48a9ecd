// A shard as a whole: exit messages, the order of exits, memory, and exceptions of any type.
#include "test/actors/socket_nodes.hpp"
#include "test/actors/virtual_nodes.hpp"

#include <atomic>

using namespace fixture;

TEST_CASE("an exit message or a link stops a single shard gracefully") {
  const bool by_link = GENERATE(false, true);
  virtual_nodes net;
  auto options = patient();
  options.down_period = 2 * patience; // Only a bye can remove the presence in time.
  options.permdown_period = 4 * patience;
  const auto peer = net.started("b", options, {});
  const auto shard = rollcall::spawn_shard(net.system("a"), {{}, options}, 0, net.node("a"));
  REQUIRE(shard);
  const rollcall::track_msg track{net.idle("a").address(), "room", "ada", {}};
  caf::anon_send_exit(*shard, caf::exit_reason::normal); // It survives this, as any actor does.
  REQUIRE(net.ask<rollcall::track_reply>("a", *shard, track));
  REQUIRE(net.run_until([&] { return peer.count("room") == 1; }));

  if (by_link)
    net.system("a").spawn([&shard](caf::event_based_actor* self) {
      self->link_to(*shard);
      self->quit(caf::exit_reason::user_shutdown);
    });
  else
    caf::anon_send_exit(*shard, caf::exit_reason::user_shutdown);
  net.advance(1s);
  CHECK(rollcall::compat::is_caf_error(fixture::exit_reason_of(*shard),
                                       caf::exit_reason::user_shutdown));
  CHECK(net.run_until([&] { return peer.count("room") == 0; }));
}

TEST_CASE("an exit message to a shard of a tracker restarts that shard") {
  test_system system;
  const auto t = system.started();
  REQUIRE(t.track(system.idle(), "room", "ada"));
  caf::anon_send_exit(t.shard(0), caf::exit_reason::user_shutdown);
  CHECK(eventually([&] {
    const auto stats = t.stats();
    return stats && stats->restarts == 1;
  }));
  CHECK(keys(t.list("room")) == "ada");
}

TEST_CASE("what an actor sends before it exits is handled before its exit") {
  std::atomic<int> untracked{0}, other{0};
  test_system system;
  const auto t =
      system.started({}, scripted_handler({.diff = [&](auto&, const auto& changes) {
                       for (const auto& x : changes.front().leaves)
                         ++(x.reason == rollcall::leave_reason::untracked ? untracked : other);
                     }}));
  constexpr int count = 1000;
  for (int i = 0; i < count; ++i)
    system.get().spawn([shard = t.shard(0)](caf::event_based_actor* self) {
      const auto me = self->address();
      rollcall::compat::request(self, shard, caf::infinite, rollcall::track_msg{me, "room", "k"})
          .then([shard, me](const rollcall::track_reply&) {
            rollcall::compat::anon_send(shard, rollcall::untrack_msg{me, "room", "k"});
          });
    });
  CHECK(eventually([&] { return untracked + other == count; }));
  CHECK(other == 0);
  CHECK(t.stats()->monitored == 0);
}

TEST_CASE("an actor that is tracked and subscribed is monitored until it is neither") {
  test_system system;
  const auto t = system.started();
  const caf::scoped_actor ada{system.get()};
  REQUIRE(t.track(ada, "room", "ada"));
  const auto who = t.list("room").to_vector().front().who;
  const auto id = t.subscribe_actor(ada, rollcall::on_all());
  REQUIRE(id);
  REQUIRE(t.untrack(ada, "room", "ada"));
  CHECK(t.stats()->monitored == 1);
  CHECK(code(t.resolve(who)) == errc::nopresence); // A subscriber alone cannot be resolved.
  REQUIRE(t.track(ada, "room", "ada"));
  REQUIRE(t.unsubscribe(*id));
  CHECK(t.stats()->monitored == 1);
  REQUIRE(t.untrack(ada));
  CHECK(t.stats()->monitored == 0);
}

TEST_CASE("an idle tracker soon frees a large list that was released") {
  test_system system;
  rollcall::tracker_options options;
  options.broadcast_period = 1s; // Heartbeats alone would take 100 s, at 1,000 presences each.
  options.limits.max_journal_entries = 0;
  const auto t = system.started(options);
  const auto ada = system.idle();
  std::vector<std::string> names(100'000);
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = std::to_string(i);
  REQUIRE(t.track_many(ada, "room", names));
  auto held = t.list("room");
  REQUIRE(t.untrack(ada));
  const auto before = t.stats()->memory_bytes;
  CHECK(before > 30 * names.size());
  held = {};
  CHECK(eventually([&] { return t.stats()->memory_bytes < before / 4; }));
}

TEST_CASE("a burst of dispatches to another node is answered and delivered in order") {
  constexpr std::int32_t count = 2000;
  std::atomic<std::int32_t> next{0}, answered{0};
  two_socket_nodes net;
  const auto reader = net.sb.get().spawn([&next]() -> caf::behavior {
    return {[&next](std::int32_t number) { next += number == next ? 1 : 0; }};
  });
  net.sb.adopt(reader);
  REQUIRE(net.b.track(reader, "room", "bob"));
  REQUIRE(eventually([&] { return net.a.count("room") == 1; }));
  net.sa.adopt(
      net.sa.get().spawn([&answered, shard = net.a.shard(0)](caf::event_based_actor* self) {
        for (std::int32_t i = 0; i < count; ++i)
          rollcall::compat::request(self, shard, caf::infinite,
                                    rollcall::dispatch_msg{"room", caf::make_message(i)})
              .then([&answered](const rollcall::dispatch_reply& reply) {
                answered += reply.nodes == 1 && reply.actors == 1 ? 1 : 0;
              });
      }));
  CHECK(eventually([&] { return next == count && answered == count; }));
}

TEST_CASE("a dispatch beside many leases follows every change of its receivers") {
  two_nodes net{quick()};
  for (int i = 0; i < 100; ++i) REQUIRE(net.a.track_lease("room", std::to_string(i), {}, 1h));
  const auto reaches = [&](std::uint64_t actors) {
    return net.run_until([&] {
      const auto reply = net.a.dispatch("room", caf::make_message(std::int32_t{1}));
      return reply && reply->actors == actors;
    });
  };
  CHECK(reaches(0));
  const auto ada = net.idle("a"), bob = net.idle("b");
  REQUIRE(net.a.track(ada, "room", "ada"));
  REQUIRE(net.a.update(ada, "room", "ada", {{"n", 1}}));
  REQUIRE(net.b.track(bob, "room", "bob"));
  CHECK(reaches(2));
  net.block("a", "b");
  CHECK(net.run_until([&] { return net.a.count("room") == 101; }));
  net.block("a", "b", false);
  CHECK(reaches(2));
  caf::anon_send_exit(net.b.shard(0), caf::exit_reason::kill); // Bob gets a new pid.
  CHECK(net.run_until([&] {
    const auto stats = net.b.stats();
    return stats && stats->restarts == 1;
  }));
  CHECK(reaches(2));
  caf::anon_send_exit(bob, caf::exit_reason::kill);
  CHECK(reaches(1));
  REQUIRE(net.a.untrack(ada));
  CHECK(reaches(0));
}

TEST_CASE("a handler may throw anything from any of its functions, and the shard goes on") {
  using throwing = std::function<void()>;
  const auto [throw_it, message] = GENERATE(table<throwing, std::string>({
      {[] { throw std::runtime_error{"an exception"}; }, "an exception"},
      {[] { throw rollcall::make_error(errc::bad_key, "an error of CAF"); }, "an error of CAF"},
      {[] { throw 42; }, "int"},
  }));
  struct always_throws : rollcall::tracker_handler {
    explicit always_throws(throwing f) : fail(std::move(f)) {}
    rollcall::init_result init() override { return rollcall::init_result::ok_then(fail); }
    bool wants_first_and_last() const override {
      fail();
      return true;
    }
    void handle_diff(const rollcall::diff&) override { fail(); }
    void handle_info(const rollcall::info&) override { fail(); }
    void handle_event(const rollcall::tracker_event&) override { fail(); }
    throwing fail;
  };
  const auto has_message = Catch::Matchers::Predicate<std::string>(
      [message = message](const std::string& text) { return text.contains(message); });
  notes failures;
  test_system system;
  const auto t = system.started({}, rollcall::make_handler<always_throws>(throw_it));
  // Each failure is followed by a second one, when `handle_event` is told about it.
  CHECK(t.stats()->handler_failures == 4);
  REQUIRE(t.observe([&](const rollcall::tracker_event& event) { failures.add(event.text); }));
  const auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  REQUIRE(tell(system.get(), t.shard(0), rollcall::info_msg{}) == errc::none);
  CHECK(eventually([&] { return failures.get().size() == 4; }));
  for (const auto& text : failures.get()) CHECK_THAT(text, has_message);

  const auto updated = t.update(ada, "room", "ada", [fail = throw_it](rollcall::meta_view) {
    fail();
    return meta{};
  });
  REQUIRE(code(updated) == errc::updater_failed);
  CHECK_THAT(rollcall::text_of(updated.error()), has_message);

  const auto not_started =
      system.start({.name = "other"}, scripted_handler({.init = [fail = throw_it](auto&) {
                     fail();
                     return rollcall::init_result::ok();
                   }}));
  REQUIRE(code(not_started) == errc::init_failed);
  CHECK_THAT(rollcall::text_of(not_started.error()), has_message);
  CHECK(t.stats()->restarts == 0);
  CHECK(keys(t.list("room")) == "ada");
}

TEST_CASE("the error for an invalid meta says what is wrong with it") {
  test_system system;
  const auto t = system.started();
  const auto ada = system.idle();
  const auto invalid = meta::from_json("{no JSON");
  REQUIRE_FALSE(invalid.why_text().empty());
  REQUIRE(t.track(ada, "room", "ada"));
  CHECK(rollcall::text_of(t.track(ada, "room", "bob", invalid).error()) == invalid.why_text());
  CHECK(rollcall::text_of(t.update(ada, "room", "ada", invalid).error()) == invalid.why_text());
  CHECK(rollcall::text_of(t.track_lease("room", "bob", invalid, 1h).error()) == invalid.why_text());
}

// Each place where the application's code runs in one of rollcall's threads (actors/README.md),
// with each way in which that code can misbehave.
#include "rollcall/testing.hpp"
#include "test/system/application_code/scene.hpp"

namespace application_code {
namespace {

enum class fault : std::uint8_t { throws_standard, throws_other, fails, blocks };
struct not_valid {};

/// What a blocking call to the shard of "room" returns in a place.
enum class blocking : std::uint8_t { works, runs_later, is_rejected };

/// What the user of the bad value sees. It is nothing if she waits for no reply.
using outcome = std::optional<caf::error>;

struct place {
  const char* name;
  bool is_on_b;
  blocking call;
  std::function<outcome(scene&)> reach;
  /// The kind of the notice that names an exception, if nobody gets an error.
  const char* notice = nullptr;
  bool can_fail = true; ///< Only an `inspect` that converts a value can.
  bool can_throw = true;
};

template <class T>
outcome error_of(const expected<T>& result) {
  return result ? caf::error{} : result.error();
}

caf::message bad_to_write() { return caf::make_message(reading{reading::bad_to_write}); }
caf::message bad_to_read() { return caf::make_message(reading{reading::bad_to_read}); }

template <class Message>
outcome tell_tracker(const scene& at, Message message) {
  compat::anon_send(caf::actor_cast<caf::actor>(at.a.lobby.as_actor()), std::move(message));
  return {};
}

/// Returns the reason that a monitor on node a gets, unless it is the target's own.
outcome exit_of_target(const scene& at, std::int64_t kind) {
  compat::anon_send(at.target, kind);
  const auto reason = exit_reason_of(at.target);
  return compat::is_of<errc>(reason) || !reason.context().match_elements<reading>() ? reason
                                                                                    : caf::error{};
}

std::vector<place> values_in_shards() {
  const auto later = blocking::runs_later;
  return {
      {"a dispatch is written", false, later,
       [](scene& at) { return error_of(at.a.lobby.dispatch("room", bad_to_write())); }},
      {"a dispatch without a sender is written", false, later,
       [](scene& at) { return tell_tracker(at, dispatch_msg{"room", bad_to_write()}); },
       "message_lost"},
      {"a dispatch is read", true, later,
       [](scene& at) -> outcome {
         CHECK(at.a.lobby.dispatch("room", bad_to_read()));
         return {};
       },
       "message_lost"},
      {"a dispatch to a key is written", false, later,
       [](scene& at) {
         return error_of(at.a.lobby.dispatch_key("room", "target", bad_to_write()));
       }},
      {"a dispatch to a key is read", true, later,
       [](scene& at) -> outcome {
         CHECK(at.a.lobby.dispatch_key("room", "target", bad_to_read()));
         return {};
       },
       "message_lost"},
      {"an ask is written", false, later,
       [](scene& at) {
         return error_of(at.a.lobby.ask<reading>("room", "target", bad_to_write()));
       }},
      {"an ask without a sender is written", false, later,
       [](scene& at) { return tell_tracker(at, ask_msg{"room", "target", bad_to_write()}); },
       "message_lost"},
      {"an ask is read", true, later,
       [](scene& at) {
         return error_of(at.a.lobby.ask<reading>("room", "target", bad_to_read()));
       }},
      {"an ask to all keys is written", false, later,
       [](scene& at) { return error_of(at.a.lobby.ask_all<reading>("room", bad_to_write())); }},
      {"the reply to an ask is written", true, later,
       [](scene& at) {
         return error_of(
             at.a.lobby.ask<reading>("room", "target", caf::make_message(reading::bad_to_write)));
       }},
      {"the reply to an ask is read", false, later,
       [](scene& at) {
         return error_of(
             at.a.lobby.ask<reading>("room", "target", caf::make_message(reading::bad_to_read)));
       }},
      {"the content of a dispatch is destroyed", false, later,
       [](scene& at) {
         return tell_tracker(
             at, dispatch_key_msg{"room", "nobody",
                                  caf::make_message(parcel{at_destruction(trap::run)})});
       },
       nullptr, false, false},
  };
}

std::vector<place> values_in_the_network_thread() {
  const auto works = blocking::works;
  const auto tell = [](std::int32_t kind) {
    return [kind](scene& at) -> outcome {
      compat::anon_send(at.target, reading{kind});
      return {};
    };
  };
  const auto request = [](auto value) {
    return [value](scene& at) { return error_of(ask<reading>(at.a.system, at.target, value)); };
  };
  return {
      {"a message to a handle is written", false, works, tell(reading::bad_to_write),
       "message_lost"},
      {"a message to a handle is read", true, works, tell(reading::bad_to_read), "message_lost"},
      {"a request to a handle is written", false, works, request(reading{reading::bad_to_write})},
      {"a request to a handle is read", true, works, request(reading{reading::bad_to_read})},
      {"a response is written", true, works, request(reading::bad_to_write)},
      {"a response is read", false, works, request(reading::bad_to_read)},
      {"an exit reason is written", true, works,
       [](scene& at) { return exit_of_target(at, reading::bad_to_write); }, "message_lost"},
      {"an exit reason is read", false, works,
       [](scene& at) { return exit_of_target(at, reading::bad_to_read); }, "message_lost"},
  };
}

std::vector<place> printed_values() {
  const auto bad_error = [] {
    return caf::make_error(caf::sec::runtime_error, reading{reading::bad_to_write});
  };
  return {
      {"an error that was sent to a tracker is logged", false, blocking::works,
       [=](scene& at) { return tell_tracker(at, bad_error()); }, nullptr, false},
      {"an error that was sent to a node is logged", false, blocking::works,
       [=](scene& at) -> outcome {
         compat::anon_send(caf::actor_cast<caf::actor>(at.a.node.as_actor()), bad_error());
         return {};
       },
       nullptr, false},
  };
}

std::vector<place> functions() {
  return {
      {"handle_diff runs", false, blocking::is_rejected,
       [](scene& at) -> outcome {
         CHECK(at.a.lobby.track(at.ann, "room", "trigger"));
         return {};
       },
       "handler_failed", false},
      {"handle_info runs", false, blocking::is_rejected,
       [](scene& at) {
         compat::anon_send(at.a.lobby.shard_for("room"), info_msg{caf::make_message(1)});
         return outcome{};
       },
       "handler_failed", false},
      {"an update function runs", false, blocking::is_rejected,
       [](scene& at) {
         const auto next = [](meta_view /*old*/) { return trap::run(), meta{}; };
         return error_of(at.a.lobby.update(at.ann, "room", "ann", next));
       },
       nullptr, false},
      {"the callback of a subscription runs", false, blocking::works,
       [](scene& at) -> outcome {
         const auto state = [](std::uint32_t /*shard*/, const auto& /*all*/) { trap::run(); };
         CHECK(at.a.lobby.subscribe(on_topic("room"), {.state = state}));
         return {};
       },
       "callback_failed", false},
      {"the callback of async runs", false, blocking::works,
       [](scene& at) -> outcome {
         CHECK(at.a.lobby.async(count_msg{"room"}, [](const auto& /*reply*/) { trap::run(); }));
         return {};
       },
       "callback_failed", false},
  };
}

handler_factory trapped_handler() {
  return scripted_handler({
      .diff =
          [](const auto& /*context*/, const diff& changes) {
            if (brief(changes) == "+trigger") trap::run();
          },
      .info = [](const auto& /*context*/, const auto& /*info*/) { trap::run(); },
  });
}

void check_bad_code(const place& where, fault what) {
  scene at{trapped_handler()};
  trap::arm([what] {
    if (what == fault::throws_standard) throw std::out_of_range{"never negative"};
    if (what == fault::throws_other) throw not_valid{};
    return false;
  });
  const auto seen = where.reach(at);
  if (seen) { // She has not waited for a timeout.
    CHECK(*seen != caf::error{});
    CHECK(code_of(*seen) != errc::timed_out);
    CHECK(text_of(*seen).find("in time") == std::string::npos);
  }
  CHECK(eventually([] { return trap::runs > 0; }));
  const auto* const cause = what == fault::throws_standard ? "never negative"
                            : what == fault::throws_other  ? "not_valid"
                                                           : "inspect";
  if (where.notice != nullptr) CHECK(eventually([&] { return at.log.has(where.notice, cause); }));
  at.judge();
}

void check_blocking_code(const place& where) {
  const auto results = std::make_shared<notes>();
  scene at{trapped_handler()};
  auto& home = where.is_on_b ? at.b : at.a;
  const auto visitor = home.keep(home.system.spawn(echo)).address();
  trap::arm([results, lobby = home.lobby, visitor] {
    const auto result = code(lobby.track(visitor, "room", "visitor"));
    if (result != errc::already_tracked) results->add(to_string(result));
    return true;
  });
  if (const auto seen = where.reach(at)) CHECK(render(*seen) == render(caf::error{}));
  REQUIRE(eventually([&] { return !results->get().empty(); }));
  CHECK(results->get().front() == (where.call == blocking::works ? "none" : "would_deadlock"));
  at.judge();
  CHECK(home.lobby.get_by_key("room", "visitor").empty() == (where.call == blocking::is_rejected));
}

void check_places(const std::vector<place>& places) {
  for (const auto& where : places) {
    INFO(where.name);
    for (const auto what : {fault::throws_standard, fault::throws_other, fault::fails}) {
      CAPTURE(what);
      if (what == fault::fails ? where.can_fail : where.can_throw) check_bad_code(where, what);
    }
    check_blocking_code(where);
  }
}

TEST_CASE("a value that misbehaves in a shard harms no bystander") {
  check_places(values_in_shards());
}

TEST_CASE("a value that misbehaves in the network thread harms no bystander") {
  check_places(values_in_the_network_thread());
}

TEST_CASE("a value that misbehaves while it is logged harms no bystander") {
  check_places(printed_values());
}

TEST_CASE("a handler or callback that misbehaves harms no bystander") { check_places(functions()); }

TEST_CASE("a message outside the interface of a node or tracker is not printed") {
  scene at;
  trap::arm([]() -> bool { throw not_valid{}; });
  for (const auto& receiver : {caf::actor_cast<caf::actor>(at.a.node.as_actor()),
                               caf::actor_cast<caf::actor>(at.a.lobby.as_actor())}) {
    const auto reply = ask<reading>(at.a.system, receiver, reading{reading::bad_to_write});
    REQUIRE(!reply);
    CHECK(compat::is_caf_error(reply.error(), caf::sec::unexpected_message));
  }
  const caf::down_msg down{
      {}, caf::make_error(caf::sec::runtime_error, reading{reading::bad_to_write})};
  for (const auto& receiver : {caf::actor_cast<caf::actor>(at.a.node.as_actor()),
                               caf::actor_cast<caf::actor>(at.a.lobby.as_actor()),
                               caf::actor_cast<caf::actor>(at.a.lobby.shard_for("room"))})
    compat::anon_send(receiver, down);
  CHECK(eventually([&] { return at.log.has("unexpected_message", "the node has ignored"); }));
  at.judge();
  CHECK(trap::runs == 0);
}

TEST_CASE("a shard that exits with a value that cannot be printed is restarted") {
  scene at;
  trap::arm([]() -> bool { throw not_valid{}; });
  compat::anon_send(
      caf::actor_cast<caf::actor>(at.a.lobby.shard(1 - at.a.lobby.shard_of("room"))),
      caf::exit_msg{{},
                    caf::make_error(caf::sec::invalid_argument, reading{reading::bad_to_write})});
  CHECK(eventually([&] { return at.log.has("shard_restarted"); }));
  at.expected_restarts = 1;
  at.judge();
}

TEST_CASE("a remote monitor fires although the exit reason is too long for a link") {
  scene at;
  compat::anon_send(at.target, std::string(5000, 'x'));
  CHECK(code_of(exit_reason_of(at.target)) == errc::cannot_travel);
  at.judge();
}

TEST_CASE("a caller gets an error in place of a response that its link does not admit") {
  scene at;
  const auto error_with = [&](std::uint32_t size) {
    return *error_of(ask<reading>(at.a.system, at.target, size));
  };
  CHECK(compat::is_caf_error(error_with(3000), caf::sec::runtime_error));
  CHECK(code_of(error_with(5000)) == errc::cannot_travel);
  CHECK(code_of(error_with(500'000)) == errc::cannot_travel);
  at.judge();
}

TEST_CASE("a node that admits all of CAF's messages gets long errors and nested messages") {
  host a{"a", nullptr, {}, remote_actors::all};
  host b{"b", &a};
  REQUIRE(b.lobby.track(b.keep(b.system.spawn(echo)), "room", "target"));
  const auto reply = ask<reading>(a.system, a.resolve("room", "target"), std::uint32_t{5000});
  CHECK(compat::is_caf_error(*error_of(reply), caf::sec::runtime_error));

  const auto unpack = []() -> caf::behavior {
    return {[](const reading& value, const caf::message& /*nested*/) { return value; }};
  };
  REQUIRE(a.lobby.track(a.keep(a.system.spawn(unpack)), "room", "ada"));
  CHECK(ask<reading>(b.system, b.resolve("room", "ada"),
                     caf::make_message(reading{}, caf::make_message(1))));
}

TEST_CASE("a request that is delegated to a third node gets an error if it cannot be read") {
  const registered_types types;
  const auto start = [](caf::actor_system& system, cluster_options options) {
    options.reachable = remote_actors::all;
    system.spawn<tracker_impl>(tracker_options{.name = "lobby"}, system.spawn<node_impl>(options));
  };
  testing::cluster net{1, 3, start, compat::add_types<caf::id_block::readings>};
  net.advance(10s);
  // Lists the actor on its node, and returns the handle that another node has of it.
  const auto publish = [&](const caf::actor& actor, const char* home, const char* client) {
    REQUIRE(find_tracker(net.system(home), "lobby")->track(actor, home, "ada"));
    net.advance(1s);
    const auto lobby = *find_tracker(net.system(client), "lobby");
    return caf::actor_cast<caf::actor>(
        lobby.resolve(lobby.list(home).to_vector().at(0).who).value());
  };
  const auto on_c = net.system("c").spawn(echo);
  const auto target = publish(on_c, "c", "b");
  const auto relay = net.system("b").spawn([target](caf::event_based_actor* self) {
    return caf::behavior{
        [self, target](const reading& value) { return compat::delegate(self, target, value); }};
  });
  const auto handle = publish(relay, "b", "a");
  trap::arm([]() -> bool { // The value is read on b, and then on c.
    if (trap::runs == 2) throw not_valid{};
    return true;
  });
  std::vector<errc> results;
  net.system("a").spawn([&](caf::event_based_actor* self) {
    for (const auto kind : {reading::bad_to_read, reading::harmless})
      send_request(self, handle, reading{kind})
          .then([&](const reading& /*echoed*/) { results.push_back(errc::none); },
                [&](const caf::error& why) { results.push_back(code_of(why)); });
  });
  net.advance(1s);
  std::ranges::sort(results);
  CHECK(results == std::vector{errc::none, errc::cannot_travel});
  trap::arm(nullptr);
}

TEST_CASE("an inspect in a shard can call another shard, but cannot wait for its own") {
  const auto results = std::make_shared<notes>();
  scene at;
  std::string elsewhere = "hall";
  while (at.a.lobby.shard_of(elsewhere) == at.a.lobby.shard_of("room")) elsewhere += 'l';
  trap::arm([results, lobby = at.a.lobby, ann = at.ann.address(), elsewhere] {
    results->add(to_string(code(lobby.track(ann, elsewhere, "ann"))));
    results->add(to_string(code(lobby.subscribe(on_topic(elsewhere), {}))));
    results->add(to_string(code(lobby.stats())));
    results->add(to_string(code(lobby.sync())));
    results->add(to_string(code(lobby.ask<reading>("room", "ben", caf::make_message(reading{})))));
    return true;
  });
  CHECK(at.a.lobby.dispatch_key("room", "target", bad_to_write()));
  CHECK(results->get()
        == std::vector<std::string>{"none", "none", "would_deadlock", "would_deadlock",
                                    "would_deadlock"});
  at.judge();
}

TEST_CASE(
    "an inspect in a shard that stops its tracker gets would_deadlock, and the tracker stops") {
  const auto results = std::make_shared<notes>();
  scene at;
  trap::arm([results, lobby = at.a.lobby] {
    results->add(to_string(code(lobby.stop())));
    return true;
  });
  const auto actor = at.a.lobby.as_actor();
  static_cast<void>(at.a.lobby.dispatch_key("room", "target", bad_to_write()));
  CHECK(!exit_reason_of(actor));
  CHECK(results->get() == std::vector<std::string>{"would_deadlock"});
}

} // namespace
} // namespace application_code

// What a virtual cluster reports about the application.
#include "rollcall/service.hpp"
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

#include <iostream>
#include <sstream>

namespace virtual_trace {
namespace {

using namespace fixture;
using namespace rollcall;

caf::behavior resident(caf::event_based_actor* self, const tracker& lobby) {
  own_presence{self, lobby}.set("room", lobby.node_name());
  return {[](std::int32_t x) { return x; },
          [](const std::string& text) { throw std::runtime_error{text}; }};
}

struct traced_cluster : testing::cluster {
  traced_cluster() : cluster(3, 2, start_resident) { advance(5s); }

  static void start_resident(caf::actor_system& sys, const cluster_options& options) {
    const auto lobby =
        sys.spawn<tracker_impl>(tracker_options{.name = "lobby"}, sys.spawn<node_impl>(options));
    const auto actor = sys.spawn(resident, *find_tracker(lobby));
    sys.registry().put(actor.id(), actor);
  }
  tracker on(std::string_view node) { return *find_tracker(system(node), "lobby"); }
  int count(std::string_view text) const {
    const auto all = trace();
    int found = 0;
    for (auto at = all.find(text); at != std::string::npos; at = all.find(text, at + 1)) ++found;
    return found;
  }
};

std::string printed_within_a_second(testing::cluster& net) {
  std::stringbuf text;
  const auto restore = [](std::streambuf* before) { std::cerr.rdbuf(before); };
  const std::unique_ptr<std::streambuf, decltype(restore)> guard{std::cerr.rdbuf(&text), restore};
  net.advance(1s);
  return text.str();
}

TEST_CASE("an exception in an actor is printed and traced, and does not reach the test") {
  traced_cluster net;
  CHECK(!net.trace().contains("exception in"));
  const auto actor = GENERATE(true, false) ? net.system("b").spawn(resident, net.on("b"))
                                           : net.system("b").spawn([](caf::event_based_actor*) {
                                               throw std::runtime_error{"oops"};
                                             });
  compat::anon_send(actor, std::string{"oops"});
  const auto line = fmt::format("exception in actor {}: oops\n", actor.id());
  CHECK(printed_within_a_second(net) == "rollcall::testing: seed 3, node b: " + line);
  CHECK(net.count(" b " + line) == 1);
}

TEST_CASE("an actor's own exception handler still chooses its exit reason") {
  traced_cluster net;
  const auto actor = net.system("a").spawn([lobby = net.on("a")](caf::event_based_actor* self) {
    self->set_exception_handler([](std::exception_ptr&) { return make_error(errc::too_large); });
    return resident(self, lobby);
  });
  net.advance(0s);
  compat::anon_send(actor, std::string{"oops"});
  CHECK(printed_within_a_second(net).ends_with(": oops\n"));
  CHECK(net.count(fmt::format(" a exit of actor {}: too_large", actor.id())) == 1);
}

TEST_CASE("an exception in a callback is printed and traced, and does not reach the test") {
  traced_cluster net;
  const auto fail = [](const auto&...) { throw std::runtime_error{"oops"}; };
  if (GENERATE(true, false)) {
    REQUIRE(net.on("a").subscribe(on_all(), {.diff = fail}));
    REQUIRE(net.on("b").track_lease("room", "ada", {}, 1h));
  } else {
    REQUIRE(net.on("a").async(sync_msg{}, fail));
  }
  CHECK(printed_within_a_second(net)
        == "rollcall::testing: seed 3, node a: exception in a callback: oops\n");
  CHECK(net.count(" a exception in a callback: oops\n") == 1);
}

TEST_CASE("the trace has the abnormal exits, including that of an actor without a handle") {
  traced_cluster net;
  const auto start = [&] { return net.system("a").spawn(resident, net.on("a")); };
  const auto killed = start();
  caf::anon_send_exit(killed, caf::exit_reason::kill);
  caf::anon_send_exit(start(), caf::exit_reason::user_shutdown);
  net.system("a").spawn([](caf::event_based_actor*) {});
  const auto dropped = start().id();
  net.advance(1min);
  for (const auto id : {killed.id(), dropped})
    CHECK(net.count(fmt::format(" a exit of actor {}: ", id)) == 1);
  CHECK(net.count("exit of") == 2);
}

TEST_CASE("each virtual process warns of the first blocking ask in an actor") {
  traced_cluster net;
  for (const std::string node : {"a", "b"}) {
    const auto warning = "node=" + node + " tracker=lobby code=would_deadlock: an actor has called";
    const auto ask_b = [lobby = net.on(node)] {
      CHECK(lobby.ask<std::int32_t>("room", "b", caf::make_message(1)));
    };
    ask_b();
    REQUIRE(net.on(node).async(sync_msg{}, [=](const auto&) { ask_b(); }));
    net.advance(1s);
    CHECK(net.count(warning) == 0);
    for (int i = 0; i < 2; ++i) net.system(node).spawn([=](caf::event_based_actor*) { ask_b(); });
    net.advance(1s);
    CHECK(net.count(warning) == 1);
  }
}

TEST_CASE("the trace has each ask and dispatch, and its result") {
  traced_cluster net;
  const auto lobby = net.on("a");
  const auto one = caf::make_message(1);
  const auto check = [&](const auto& call, const std::string& line, const std::string& result) {
    static_cast<void>(lobby.async(call).get());
    INFO(net.trace());
    CHECK(net.count(" a " + line + "\n") == 1);
    CHECK(net.count(" a " + line + " -> " + result) == 1);
  };
  check(ask_msg{"room", "b", one}, "ask lobby room b", "replied");
  check(ask_msg{"room", "eve", one}, "ask lobby room eve", "not_delivered");
  check(ask_any_msg{"room", one}, "ask_any lobby room", "replied");
  check(ask_all_msg{"room", one}, "ask_all lobby room", "2 of 2 replied");
  check(dispatch_msg{"room", one}, "dispatch lobby room", "nodes=2 actors=2");
  check(dispatch_key_msg{"room", "b", one}, "dispatch_key lobby room b", "nodes=1 actors=1");
  check(dispatch_except_msg{{}, "room", one}, "dispatch_except lobby room", "null_actor");
}

TEST_CASE("diffs push only older diffs out of the trace", "[large]") {
  traced_cluster net;
  net.delay("a", "b", 1ms);
  const auto lobby = net.on("a");
  for (int i = 0; i < 5000; ++i) REQUIRE(lobby.track_lease(std::to_string(i), "ada", {}, 1h));
  net.advance(5s);
  CHECK(net.count("+ada@a") == 10'000);
  CHECK(net.count("lobby room:") == 0);
  CHECK(net.count("(4 earlier lines are left out)") == 1);
  CHECK(net.count("- delay a b") == 1);
  CHECK(net.count("cluster_event(peer_up") >= 2);
}

TEST_CASE("the trace escapes the control characters of topics and keys") {
  traced_cluster net;
  REQUIRE(net.on("a").track_lease("hall\n", "\x1b[2J", {}, 1h));
  net.advance(5s);
  CHECK(net.count(R"(hall\u000a: +\u001b[2J@a)") == 2);
}

TEST_CASE("a handle that the test passes to another node bypasses the network") {
  traced_cluster net;
  const auto on_a = net.system("a").spawn(resident, net.on("a"));
  net.isolate("a");
  std::int32_t reply = 0;
  net.system("b").spawn([&](caf::event_based_actor* self) {
    send_request(self, on_a, 7).then([&](std::int32_t x) { reply = x; });
  });
  CHECK(net.run_until([&] { return reply == 7; }));
}

} // namespace
} // namespace virtual_trace

// The promises of rollcall/testing.hpp.
#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/caf_metrics.hpp"
#include "rollcall/flow.hpp"
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

#include <csignal>
#include <sys/wait.h>
#include <unistd.h>

namespace virtual_cluster {
namespace {

using namespace fixture;
using namespace rollcall;

/// Tracks itself under the name of its node, and doubles numbers.
caf::behavior member(caf::event_based_actor* self, const tracker_actor& lobby,
                     const std::string& name) {
  send_request(self, lobby, track_msg{self->address(), "room", name}).then([](const track_reply&) {
  });
  return {[alive = caf::actor{self}](std::int32_t x) { return 2 * x; }, [](const replaced_msg&) {}};
}

void lobby_main(caf::actor_system& sys, const cluster_options& options) {
  const auto node = sys.spawn<node_impl>(options);
  sys.spawn(member, sys.spawn<tracker_impl>(tracker_options{.name = "lobby", .pool_size = 2}, node),
            options.node_name);
}

struct lobbies : testing::cluster {
  explicit lobbies(std::size_t nodes = 3, std::uint64_t seed = 1,
                   const node_main& main = lobby_main)
      : cluster(seed, nodes, main) {
    advance(5s);
  }
  tracker on(std::string_view node) { return *find_tracker(system(node), "lobby"); }
  std::string room(std::string_view node) { return keys(on(node).list("room")); }
  bool has_traced(std::string_view text) const { return trace().contains(text); }
};

std::string error_of(const std::function<void()>& misuse) {
  try {
    misuse();
  } catch (const std::logic_error& error) {
    return error.what();
  }
  return "no error";
}

bool refuses(const std::function<void()>& misuse, std::string_view text) {
  return error_of(misuse).contains(text);
}

TEST_CASE("one seed gives one trace, with the faults, the diffs and the events") {
  const auto trace_of = [](std::uint64_t seed) {
    lobbies net{3, seed};
    net.isolate("c");
    net.advance(10s);
    CHECK(net.has_traced("5.000 - isolate c\n"));
    CHECK(net.has_traced(" a lobby room: -c@c (node_down)\n"));
    CHECK(net.has_traced(" b cluster_event(peer_down, \"c\""));
    CHECK(net.has_traced(" b tracker_event(replica_down"));
    return net.trace();
  };
  const auto first = trace_of(7);
  CHECK(first.starts_with("seed 7\n"));
  CHECK(first.substr(7) != trace_of(8).substr(7));
  CHECK(first == trace_of(7));
}

TEST_CASE("run_until returns when its condition holds, or at its limit") {
  lobbies net;
  CHECK(net.run_until([] { return true; }));
  CHECK(net.now() == 5s);
  CHECK_FALSE(net.run_until([&] { return !net.on("a").stats(); }, 3s));
  CHECK(net.now() == 8s);
}

TEST_CASE("a one-way cut drops one direction, and a delay slows both") {
  lobbies net{2};
  net.delay("a", "b", 200ms);
  CHECK(*net.on("a").ask<std::int32_t>("room", "b", caf::make_message(21)) == 42);
  CHECK((net.now() - 5s) / 10ms == 40);
  net.heal("b", "a");
  net.advance(1s);
  net.cut_one_way("a", "b");
  for (const auto* node : {"a", "b"}) REQUIRE(net.on(node).track_lease("news", node, {}, 1h));
  net.advance(1s);
  CHECK(keys(net.on("a").list("news")) == "a b");
  CHECK(keys(net.on("b").list("news")) == "b");
}

TEST_CASE("a skewed clock decides between claims that have not seen each other") {
  lobbies net{2};
  const auto skew = GENERATE(0s, 60s);
  net.skew("a", skew);
  net.cut("a", "b");
  for (const auto* node : {"a", "b"}) {
    const auto actor =
        *net.on(node).resolve(net.on(node).get_by_key("room", node).to_vector().at(0).who);
    REQUIRE(net.on(node).claim(actor, "devices", "pump"));
    net.advance(1s);
  }
  net.heal();
  net.advance(20s);
  REQUIRE(net.on("a").count("devices") == 1);
  CHECK(net.on("a").list("devices").to_vector().at(0).who.replica.name == (skew == 0s ? "b" : "a"));
}

TEST_CASE("a node's main may block, and reads its options from the config") {
  std::vector<std::string> seen;
  testing::cluster net{1, 3, [&](caf::actor_system& sys, const cluster_options& options) {
                         const auto node = *start_cluster(sys, *read_cluster_options(sys.config()));
                         const auto lobby = *start_tracker(sys, {}, {.name = "lobby"}, node);
                         REQUIRE(lobby.track_lease("room", options.node_name, {}, 1h));
                         REQUIRE(wait_until_ready(lobby, node, 30s));
                         seen.push_back(keys(lobby.list("room")));
                       }};
  net.stop("b");
  net.start("b");
  CHECK(seen == std::vector<std::string>(4, "a b c"));
}

TEST_CASE("thousands of actors make blocking calls at once") {
  lobbies net{2};
  int synced = 0;
  for (int i = 0; i < 2000; ++i)
    net.system("a").spawn([&synced, lobby = net.on("a")](caf::event_based_actor*) {
      if (lobby.stats() && lobby.sync()->synced.size() == 1) ++synced;
    });
  CHECK(net.run_until([&] { return synced == 2000; }));
}

TEST_CASE("advance returns although actors block for longer than their period") {
  lobbies net{2};
  net.delay("a", "b", 800ms);
  for (int actors = GENERATE(1, 2, 3); actors != 0; --actors)
    net.system("a").spawn([lobby = net.on("a")](caf::event_based_actor* self) {
      compat::send(self, caf::actor{self}, 0);
      return caf::behavior{[self, lobby](std::int32_t tick) {
        compat::delayed_send(self, caf::actor{self}, 1s, tick + 1);
        static_cast<void>(lobby.sync());
      }};
    });
  net.advance(10s);
  CHECK(net.now() < 40s);
}

TEST_CASE("an actor that would wait for a blocked callback fails the test") {
  lobbies net{2};
  subscription blocked;
  const auto on_diff = [&](std::uint32_t, const diff&) {
    net.system("a").spawn([&](caf::event_based_actor*) { blocked.cancel(); });
    static_cast<void>(net.on("a").sync());
  };
  blocked = *net.on("a").subscribe(on_all(), {.diff = on_diff});
  REQUIRE(net.on("b").track_lease("room", "ada", {}, 1h));
  CHECK(refuses([&] { net.advance(1s); }, "in a blocking call"));
}

TEST_CASE("leases, callbacks, rosters, flows and futures run on virtual time, in this thread") {
  lobbies net{2};
  std::multiset<std::string> told;
  const auto tell = [&, test = std::this_thread::get_id()](const std::string& what) {
    told.insert(std::this_thread::get_id() == test ? what : "another thread");
  };
  const auto lobby = net.on("a");
  const caf_metrics exported{net.system("a"), lobby, {}, 10s};
  REQUIRE(lobby.subscribe(on_topic("guests"), {.diff = [&](std::uint32_t, const diff& changes) {
                            tell(lobby.sync() ? brief(changes) : "no sync");
                          }}));
  const auto guests = *roster::start(lobby, nullptr, on_topic("guests"));
  static_cast<void>(guests.subscribe("guests", [&](const roster_diff&) { tell("roster"); }));
  REQUIRE(lobby.async(sync_msg{}, [&](const expected<sync_reply>& x) { tell(x->synced.at(0)); }));
  std::multiset<std::string> wanted{"b", "+ada", "-ada", "roster", "roster"};
#if !ROLLCALL_CAF_0
  net.system("a").spawn([&](caf::event_based_actor* self) {
    subscribe_flow(self, lobby, on_topic("guests")).for_each([&](const presence_event& x) {
      if (x.changes) tell("flow " + brief(*x.changes));
    });
  });
  wanted.insert({"flow +ada", "flow -ada"});
#endif
  REQUIRE(net.on("b").async(track_lease_msg{"guests", "ada", {}, 60'000}).get());
  net.advance(59s);
  CHECK(guests.list("guests").contains("ada"));
  net.advance(2s);
  CHECK(told == wanted);
  CHECK(lobby.stop());
}

TEST_CASE("a resolved handle carries requests, and dies with its node") {
  lobbies net{2};
  const auto far = *net.on("a").resolve(net.on("a").get_by_key("room", "b").to_vector().at(0).who);
  std::int32_t reply = 0;
  net.system("a").spawn([&](caf::event_based_actor* self) {
    send_request(self, caf::actor_cast<caf::actor>(far), 4).then([&](std::int32_t x) {
      reply = x;
    });
  });
  CHECK(net.run_until([&] { return reply == 8; }));
  net.crash("b");
  CHECK(net.run_until([&] { return far->get()->getf(caf::abstract_actor::is_terminated_flag); }));
}

TEST_CASE("calls to a paused or crashed node time out") {
  lobbies net{1};
  const auto lobby = net.on("a");
  const scoped_tracker stops_last{lobby};
  net.pause("a");
  CHECK(code(lobby.stats()) == errc::timed_out);
  net.resume("a");
  CHECK(lobby.stats());
  net.crash("a");
  CHECK(code(lobby.async(stats_msg{}).get()) == errc::would_deadlock);
  CHECK(code(lobby.with_timeout(millis::max()).stop()) == errc::timed_out);
}

TEST_CASE("the end of a cluster releases its actors, and calls no handler of theirs") {
  const auto calls = std::make_shared<int>(0);
  {
    lobbies net{2};
    const auto actor = net.system("b").spawn([calls](caf::event_based_actor* self) {
      return caf::behavior{[calls, alive = caf::actor{self}](std::int32_t) { ++*calls; }};
    });
    REQUIRE(net.on("a").subscribe(on_all(), {.diff = [calls](auto, auto&) { ++*calls; }}));
    net.advance(1s);
    net.crash("b");
    compat::anon_send(actor, 1);
  }
  CHECK(*calls == 0);
  CHECK(calls.use_count() == 1);
}

TEST_CASE("misuse of a cluster throws an error that says what to do") {
  CHECK(refuses([] { lobbies{0}; }, "1 to 26 nodes"));
  const auto throws = [](auto&, const auto&) { throw std::logic_error{"from main"}; };
  CHECK(refuses([&] { lobbies{2, 1, throws}; }, "from main"));
  lobbies net{2};
  CHECK(refuses([] { lobbies{1}; }, "already has a cluster"));
  CHECK(refuses([&] { net.cut("a", "c"); }, "the names are a to b"));
  CHECK(refuses([&] { net.advance(-1s); }, "between 0 and"));
  CHECK(refuses([&] { net.start("a"); }, "has already started"));
  net.crash("b");
  CHECK(refuses([&] { net.system("b"); }, "start it first"));
  bool was_refused = false;
  net.system("a").spawn([&](caf::event_based_actor*) {
    was_refused = refuses([&] { net.crash("a"); }, "in the test itself");
  });
  CHECK(net.run_until([&] { return was_refused; }));
#if !ROLLCALL_CAF_0
  compat::delayed_anon_send(caf::actor_cast<caf::actor>(net.on("a").as_actor()), 1s, info_msg{});
  CHECK(refuses([&] { net.advance(1s); }, "the real clock"));
#endif
}

TEST_CASE("what needs threads or sockets is refused") {
  test_system real;
  lobbies net{1};
  CHECK(code(real.start({})) == errc::bad_option);
  CHECK(text_of(start_cluster(net.system("a"), {.node_name = "x", .tls = true}).error())
            .starts_with("a virtual cluster has no TLS"));
  for (const auto& actor : {net.on("a").as_actor(), net.on("a").shard(0)})
    CHECK(code(ask<stats_reply>(net.system("a"), actor, stats_msg{})) == errc::would_deadlock);
}

TEST_CASE("a second thread aborts the test, instead of corrupting it") {
  const auto child = ::fork();
  if (child == 0) {
    static_cast<void>(std::signal(SIGABRT, [](int) { ::_exit(42); }));
    lobbies net{1};
    std::thread{[lobby = net.on("a")] { static_cast<void>(lobby.stats()); }}.join();
    ::_exit(0);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WEXITSTATUS(status) == 42);
}

TEST_CASE("actors that never become idle fail the test, instead of hanging it", "[large]") {
  lobbies net{1};
  net.system("a").spawn([](caf::event_based_actor* self) {
    compat::send(self, caf::actor{self}, 0);
    return caf::behavior{[](std::int32_t x) { return x; }};
  });
  CHECK(refuses([&] { net.advance(1s); }, "without becoming idle"));
}

} // namespace
} // namespace virtual_cluster

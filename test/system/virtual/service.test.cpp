// `follow`, `ask_any` and `ask_all` across nodes.
#include "rollcall/service.hpp"

#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

namespace virtual_service {
namespace {

using namespace fixture;
using namespace rollcall;

/// Each of three nodes has a member of "team", which follows that topic and replies with its name.
struct team {
  void start(caf::actor_system& system, const cluster_options& options) {
    const auto lobby = system.spawn<tracker_impl>(tracker_options{.name = "lobby", .pool_size = 2},
                                                  system.spawn<node_impl>(options));
    system.spawn([this, lobby, name = options.node_name](caf::event_based_actor* self) {
      own_presence{self, lobby}.set("team", name);
      follow(self, lobby, on_topic("team"));
      auto& log = heard[name] = {};
      return caf::behavior{[&log](const diff_msg& diff) { log += brief(*diff.changes) + ";"; },
                           [&log, name, alive = caf::actor{self}](const std::string& text) {
                             log += text + ";";
                             return name;
                           }};
    });
  }
  team() { net.advance(5s); }

  tracker on(std::string_view node) { return *find_tracker(net.system(node), "lobby"); }
  /// Returns the workers of six jobs, sorted.
  std::string six_jobs() {
    std::string workers;
    for (int i = 0; i < 6; ++i) workers += on("a").ask_any<std::string>("team", job).value();
    std::ranges::sort(workers);
    return workers;
  }

  /// Tracks one worker under many keys of "pool".
  void hire(const std::string& node, std::size_t count) {
    std::vector<std::string> names(count);
    for (std::size_t i = 0; i < count; ++i) names[i] = node + std::to_string(i);
    const auto worker = net.system(node).spawn([node](caf::event_based_actor* self) {
      return caf::behavior{[node, alive = caf::actor{self}](const std::string&) { return node; }};
    });
    REQUIRE(on(node).track_many(worker, "pool", names));
    net.advance(1s);
  }

  std::map<std::string, std::string> heard;
  testing::cluster net{1, 3, [this](auto& system, const auto& options) { start(system, options); }};
  caf::message job = caf::make_message("job");
};

TEST_CASE_METHOD(team, "follow, ask_any and ask_all wait for readiness, within their timeout") {
  net.stop("c");
  for (const auto* peer : {"a", "b"}) net.delay("c", peer, 100ms);
  net.start("c");
  const auto start = net.now();
  const auto early = on("c").with_timeout(50ms).ask_any<std::string>("team", job);
  CHECK(code(early) == errc::not_delivered);
  CHECK(text_of(early.error()).starts_with("the tracker is not ready"));
  CHECK(net.now() - start == 50ms);
  CHECK(heard["c"].empty());
  CHECK(on("c").ask_all<std::string>("team", job).value().size() == 3);
  CHECK(heard["c"] == "+a +b +c;job;");
}

TEST_CASE_METHOD(team, "a follower that waits for readiness outlasts the restart of its shard") {
  net.stop("c");
  for (const auto* peer : {"a", "b"}) net.delay("c", peer, 100ms);
  net.start("c");
  net.advance(50ms);
  caf::anon_send_exit(on("c").shard_for("team"), caf::exit_reason::kill);
  net.advance(10s);
  CHECK(heard["c"] == "+a +b +c;");
}

TEST_CASE_METHOD(team, "ask_any avoids a node that drains, unless it can reach no other") {
  CHECK(six_jobs() == "aabbcc");
  REQUIRE(on("a").drain(1min));
  CHECK(six_jobs() == "bbbccc");
  REQUIRE(on("b").drain(1min));
  CHECK(six_jobs() == "cccccc");
  net.crash("c");
  net.advance(100ms);
  REQUIRE(on("a").count("team") == 3);
  CHECK(six_jobs() == "aaabbb");
}

TEST_CASE_METHOD(team, "ask_any tries one key of a node whose link is full") {
  hire("a", 1);
  hire("c", 100);
  net.pause("c");
  const auto large = caf::make_message(std::string(1'000'000, 'x'));
  // The reply to a request would wait for room, and the link would time out meanwhile.
  for (int i = 0; i < 16; ++i) {
    compat::anon_send(on("a").shard_for("pool"), dispatch_msg{"pool", large});
    net.advance(1ms);
  }
  REQUIRE(on("a").stats()->dispatches_unsent == 0);
  for (int i = 0; i < 3; ++i) CHECK(on("a").ask_any<std::string>("pool", large).value() == "a");
  CHECK(on("a").stats()->dispatches_unsent > 0);
  CHECK(on("a").stats()->dispatches_unsent <= 3);
}

TEST_CASE_METHOD(team, "ask_any follows the joins and leaves of its topic") {
  CHECK(six_jobs() == "aabbcc");
  net.isolate("c");
  net.advance(10s);
  CHECK(six_jobs() == "aaabbb");
  net.heal();
  net.stop("b");
  net.advance(10s);
  CHECK(six_jobs() == "aaaccc");
  net.start("b");
  caf::anon_send_exit(on("c").shard_for("team"), caf::exit_reason::kill);
  net.advance(10s);
  CHECK(six_jobs() == "aabbcc");
}

TEST_CASE_METHOD(team, "ask_all sends a node more than its backlog, also if another one hangs") {
  hire("b", 40);
  hire("c", 40);
  net.pause("b");
  const auto large = caf::make_message(std::string(500'000, 'x'));
  const auto all = on("a").with_timeout(1s).ask_all<std::string>("pool", large).value();
  CHECK(all.size() == 80);
  CHECK(std::ranges::count_if(all, [](const auto& one) { return !!one.second; }) == 40);
  CHECK(code(all.at("b0")) == errc::outcome_unknown);
  CHECK(code(all.at("b9")) == errc::not_delivered);
}

TEST_CASE_METHOD(team, "ask_all asks all keys at once if they fit the backlog") {
  hire("b", 20);
  net.pause("b");
  const auto large = caf::make_message(std::string(500'000, 'x'));
  const auto all = on("a").with_timeout(1s).ask_all<std::string>("pool", large).value();
  CHECK(code(all.at("b9")) == errc::outcome_unknown);
}

TEST_CASE_METHOD(team, "the statistics count the index of ask_any") {
  hire("a", 1000);
  const auto before = on("a").stats()->memory_bytes;
  REQUIRE(on("a").ask_any<std::string>("pool", caf::make_message("job")));
  CHECK(on("a").stats()->memory_bytes > before + 1000 * sizeof(std::string));
}

TEST_CASE_METHOD(team, "own_presence keeps a claim whose rejected meta was replaced at once") {
  const auto session = [this](caf::event_based_actor* self) -> caf::behavior {
    const own_presence me{self, on("a")};
    me.claim("room", "ada", {{"n", std::string(100'000, 'x')}});
    me.set("room", "ada");
    return {[](const replaced_msg&) {}};
  };
  const std::array both{net.system("a").spawn(session), net.system("a").spawn(session)};
  net.advance(1s);
  CHECK(on("b").count("room") == 1);
}

TEST_CASE_METHOD(team, "ask_all ends with its shard, also for the keys that wait") {
  hire("b", 20);
  net.pause("b");
  ask_all_reply all;
  REQUIRE(on("a").async(ask_all_msg{"pool", caf::make_message(std::string(1'000'000, 'x'))},
                        [&](const expected<ask_all_reply>& reply) { all = *reply; }));
  net.advance(100ms);
  caf::anon_send_exit(on("a").shard_for("pool"), caf::exit_reason::kill);
  net.advance(100ms);
  CHECK(code(all.replies.at("b0")) == errc::outcome_unknown);
  CHECK(code(all.replies.at("b9")) == errc::not_delivered);
}

TEST_CASE_METHOD(team, "own_presence lists a waiting meta if the later calls are rejected") {
  const bool drains = GENERATE(false, true);
  std::vector<errc> errors;
  const auto ada = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    const own_presence me{self, on("a"), [&](const auto& why) { errors.push_back(code_of(why)); }};
    me.set("room", "ada");
    return {[me, drains](std::int32_t last) {
      for (int n = 1; n <= last; ++n) me.set("room", "ada", {{"n", n}});
      if (drains) me.claim("room", "ada");
      if (drains) return me.claim("room", "ada");
      for (const char filler : {'x', 'y'})
        me.set("room", "ada", {{"n", std::string(100'000, filler)}});
    }};
  });
  net.advance(1s);
  if (drains) REQUIRE(on("a").drain(1min));
  compat::anon_send(ada, 3);
  net.advance(1s);
  CHECK(on("b").list("room").to_vector().at(0).meta.view()["n"].as_int() == 3);
  CHECK(errors == std::vector{drains ? errc::draining : errc::too_large});
}

TEST_CASE_METHOD(team, "ask_all returns the replies that it has at its timeout") {
  net.pause("c");
  const auto start = net.now();
  const auto all = on("a").with_timeout(1s).ask_all<std::string>("team", job).value();
  CHECK(net.now() - start == 1s);
  CHECK(all.at("b").value() == "b");
  CHECK(code(all.at("c")) == errc::outcome_unknown);
}

TEST_CASE_METHOD(team, "send_request waits for as long as an ask_all_msg says") {
  net.pause("c");
  std::size_t keys = 0;
  net.system("a").spawn([&, lobby = on("a")](caf::event_based_actor* self) {
    send_request(self, lobby, ask_all_msg{"team", job, 5500}).then([&](const ask_all_reply& all) {
      keys = all.replies.size();
    });
  });
  CHECK(net.run_until([&] { return keys == 3; }));
}

TEST_CASE("a first request does not wait again for seeds that have long been silent") {
  testing::cluster net{1, 2, [](caf::actor_system& system, const cluster_options& options) {
                         system.spawn<tracker_impl>(tracker_options{.name = "lobby"},
                                                    system.spawn<node_impl>(options));
                       }};
  net.crash("b");
  net.advance(12s);
  const auto lobby = find_tracker(net.system("a"), "lobby")->with_timeout(1s);
  CHECK(lobby.ask_all<void>("team", caf::make_message("job")));
}

TEST_CASE_METHOD(team, "a follower sees a visitor's join, message and leave in this order") {
  for (auto& [node, log] : heard) log.clear();
  net.system("a").spawn([lobby = on("a")](caf::event_based_actor* self) {
    own_presence{self, lobby}.set("team", "ada");
    send_request(self, lobby, dispatch_msg{"team", caf::make_message("hello")})
        .then([](const dispatch_reply&) {});
    self->quit();
  });
  net.advance(1s);
  for (const auto& [node, log] : heard) CHECK(log == "+ada;hello;-ada;");
}

TEST_CASE_METHOD(team, "wait_for_shutdown_signal does not hang a virtual cluster") {
  const auto lobby = on("a");
  CHECK(code(wait_for_shutdown_signal(lobby)) == errc::would_deadlock);
  REQUIRE(lobby.stop());
  net.advance(1s);
  CHECK(code(wait_for_shutdown_signal(lobby)) == errc::shutting_down);
}

} // namespace
} // namespace virtual_service

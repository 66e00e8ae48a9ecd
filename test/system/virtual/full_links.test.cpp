// Broadcasts and `retire` on links that are full.
#include "actors/messages/access.hpp"
#include "actors/state/tracker_state.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <deque>
#include <numeric>

namespace virtual_full_links {
namespace {

using namespace fixture;
using namespace rollcall;

/// A link takes six of these, and is over half full with the fourth.
caf::message page() { return caf::make_message(std::string(10'000, 'x')); }

struct narrow_links {
  explicit narrow_links(std::size_t shards = 1, millis silence = 5s)
      : net{1, 3, [=](caf::actor_system& system, cluster_options links) {
              links.timeouts.silence = silence;
              tracker_options options{.name = "lobby", .pool_size = shards};
              options.limits.max_dispatch_backlog = 64'000;
              system.spawn<tracker_impl>(options, system.spawn<node_impl>(links));
            }} {
    net.advance(6s);
  }

  tracker on(const std::string& node) { return find_tracker(net.system(node), "lobby").value(); }
  caf::actor listen(const std::string& node, const std::string& topic) {
    auto actor = net.system(node).spawn([=, this](caf::event_based_actor* self) -> caf::behavior {
      return {[=, this](const std::string& /*page*/) {
                ++received[node];
                if (self->current_sender()) ++with_sender;
              },
              [](std::int32_t x) { return x; }};
    });
    net.system(node).registry().put(actor.id(), actor);
    REQUIRE(on(node).track(actor, topic, node));
    net.advance(1s);
    return actor;
  }
  /// Sends requests from "a" without awaiting them, and adds their codes to `results`.
  void burst(int count, const std::string& topic = "room") {
    net.system("a").spawn([=, this](caf::event_based_actor* self) {
      for (int i = 0; i < count; ++i)
        send_request(self, on("a"), dispatch_msg{topic, page()})
            .then([this](const dispatch_reply&) { results.push_back(errc::none); },
                  [this](const caf::error& why) { results.push_back(code_of(why)); });
    });
    net.advance(10ms);
  }
  int count(errc code) const { return static_cast<int>(std::ranges::count(results, code)); }

  std::map<std::string, int> received;
  int with_sender = 0;
  std::vector<errc> results;
  notice_log notices;
  testing::cluster net;
};

// -- broadcasts -------------------------------------------------------------------------

TEST_CASE_METHOD(narrow_links, "a sender that awaits its replies loses nothing to a pause") {
  const auto me = listen("a", "room");
  listen("b", "room");
  std::function<expected<dispatch_reply>()> send;
  SECTION("dispatch") {
    send = [&] { return on("a").dispatch("room", page()); };
  }
  SECTION("dispatch_except") {
    send = [&] { return on("a").dispatch_except(me, "room", page()); };
  }
  SECTION("dispatch_key") {
    send = [&] { return on("a").dispatch_key("room", "b", page()); };
  }
  net.pause("b");
  const auto paused_at = net.now();
  for (int i = 0; i < 4; ++i) REQUIRE(send());
  CHECK(net.now() - paused_at >= 2500ms);
  CHECK(net.now() - paused_at < 2600ms);
  net.resume("b");
  for (int i = 4; i < 100; ++i) REQUIRE(send());
  CHECK(net.now() - paused_at < 3s);
  net.advance(1s);
  CHECK(received["b"] == 100);
}

TEST_CASE_METHOD(narrow_links, "a broadcast fails if a full link drops its copy") {
  listen("b", "room");
  const bool has_other_receiver = GENERATE(false, true);
  if (has_other_receiver) listen("a", "room");
  net.pause("b");
  burst(10);
  net.advance(1s);
  net.resume("b");
  net.advance(100ms);
  CHECK(received["b"] == 6);
  CHECK(count(errc::none) == 6);
  CHECK(count(has_other_receiver ? errc::outcome_unknown : errc::not_delivered) == 4);
  CHECK(on("a").stats()->dispatches_unsent == 4);
}

TEST_CASE_METHOD(narrow_links, "a full link delays no call that does not use it, and no ask") {
  listen("b", "room");
  listen("c", "hall");
  net.pause("b");
  const auto began = net.now();
  net.system("a").spawn([this](caf::event_based_actor* self) { // These share their batches.
    for (int i = 0; i < 300; ++i)
      send_request(self, on("a"),
                   dispatch_msg{i % 2 == 0 ? "hall" : "room",
                                caf::make_message(std::string(i % 2 == 0 ? 1 : 400, 'x'))})
          .then([this](const dispatch_reply&) { results.push_back(errc::none); },
                [this](const caf::error& why) { results.push_back(code_of(why)); });
  });
  CHECK(net.run_until([&] { return received["c"] == 150; }));
  CHECK(on("a").dispatch("hall", page()));
  CHECK(on("a").dispatch_local("room", page()));
  CHECK(on("a").ask<std::int32_t>("hall", "c", caf::make_message(std::int32_t{7})));
  CHECK(on("a").track_lease("room", "ada", {}, 1h));
  CHECK(net.now() - began < 100ms);
  CHECK(count(errc::none) >= 150);
  CHECK(results.size() < 300);
}

TEST_CASE_METHOD(narrow_links, "a broadcast that is no request neither waits nor fails") {
  listen("b", "room");
  net.pause("b");
  std::vector<std::uint64_t> nodes;
  const auto sender = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    for (int i = 0; i < 8; ++i)
      compat::send(self, on("a").as_actor(), dispatch_msg{"room", page()});
    return {[&](const dispatch_reply& reply) { nodes.push_back(reply.nodes); }};
  });
  net.advance(10ms);
  CHECK(nodes == std::vector<std::uint64_t>{1, 1, 1, 1, 1, 1, 0, 0});
  CHECK(notices.count("message_lost", "max_dispatch_backlog") != 0);
}

TEST_CASE_METHOD(narrow_links, "a delayed reply keeps its result if what it waits for ends") {
  listen("b", "room");
  net.pause("b");
  burst(6);
  REQUIRE(results.size() <= 3);
  SECTION("the peer") { net.crash("b"); }
  SECTION("the tracker") { REQUIRE(on("a").stop()); }
  SECTION("the shard") { caf::anon_send_exit(on("a").shard(0), caf::exit_reason::kill); }
  SECTION("the endpoint") {
    caf::anon_send_exit(actors::access::state_of(on("a"))->endpoint(), caf::exit_reason::kill);
  }
  net.advance(500ms);
  CHECK(count(errc::none) == 6);
}

TEST_CASE_METHOD(narrow_links, "a broadcast has no sender, so its receivers cannot harm a shard") {
  const auto me = listen("a", "room");
  listen("a", "room");
  listen("b", "room");
  REQUIRE(on("a").dispatch("room", page()));
  REQUIRE(on("a").dispatch_local("room", page()));
  REQUIRE(on("a").dispatch_except(me, "room", page()));
  for (const auto* key : {"a", "b"}) REQUIRE(on("a").dispatch_key("room", key, page()));
  net.advance(1s);
  CHECK(received == std::map<std::string, int>{{"a", 7}, {"b", 3}});
  CHECK(with_sender == 0);
}

// -- retire -----------------------------------------------------------------------------

/// Its workers run on "b", and answer a number with a string of that size. They retire at `true`,
/// and at `false` they also keep their reply back. They never answer a double.
struct workshop : narrow_links {
  using narrow_links::narrow_links;

  caf::actor hire(const std::string& key, millis wait = 100ms) {
    auto actor = net.system("b").spawn([=, this](caf::event_based_actor* self) -> caf::behavior {
      const own_presence me{self, on("b")};
      me.set("workers", key);
      return {[this](std::int32_t size) {
                ++served;
                return std::string(static_cast<std::size_t>(size), 'x');
              },
              [](double) -> caf::result<void> { return caf::delegated<void>{}; },
              [=, this](bool replies) -> caf::result<void> {
                me.retire([this] { ++retired; });
                if (replies) return caf::unit;
                return caf::delegated<void>{};
              }};
    });
    net.advance(wait);
    return actor;
  }
  void order(const std::string& key, caf::message job, bool repeats = false) {
    REQUIRE(on("a").async(ask_msg{"workers", key, job, 60'000},
                          [=, this](const expected<ask_reply>& reply) {
                            if (!repeats) results.push_back(code(reply));
                            if (repeats && reply && retired == 0) order(key, job, true);
                          }));
  }
  /// Fills the link to "a" with replies, and most of their queue.
  void order_many(const std::string& key) {
    for (int i = 0; i < 28; ++i) order(key, caf::make_message(std::int32_t{10'000}));
    REQUIRE(net.run_until([this] { return served >= 28; }));
  }

  /// Counts the messages that a shard of "b" without the workers' topic has handled.
  std::uint64_t handled_by_idle_shard(const tracker& lobby) {
    const auto shard = lobby.shard((lobby.shard_of("workers") + 1) % lobby.options().pool_size);
    std::optional<std::uint64_t> sum;
    net.system("b").spawn([&](caf::event_based_actor* self) {
      send_request(self, shard, stats_msg{}).then([&](const stats_reply& reply) {
        sum = std::reduce(reply.stats.busy.begin(), reply.stats.busy.end());
      });
    });
    REQUIRE(net.run_until([&] { return sum.has_value(); }));
    return sum.value_or(0);
  }

  int served = 0;
  int retired = 0;
};

TEST_CASE_METHOD(workshop, "retire waits until a slow link has carried the replies") {
  const auto worker = hire("w");
  const millis latency{GENERATE(400, 1000)};
  const bool kills_shard = GENERATE(false, true);
  net.delay("a", "b", latency);
  order_many("w");
  compat::anon_send(worker, true);
  net.advance(100ms);
  if (kills_shard) caf::anon_send_exit(on("b").shard(0), caf::exit_reason::kill);
  REQUIRE(net.run_until([&] { return retired == 1; }, 30s));
  net.crash("b");
  net.advance(10s);
  CHECK(count(errc::none) == 28);
  CHECK(notices.count("slow_end", "links to carry") == (latency == 1s ? 1 : 0));
}

TEST_CASE_METHOD(workshop, "retire does not wait for the later replies of other workers") {
  const auto worker = hire("w");
  const auto other = hire("other");
  net.delay("a", "b", 100ms);
  for (int i = 0; i < 20; ++i) order("other", caf::make_message(std::int32_t{10'000}), true);
  net.advance(1s);
  compat::anon_send(worker, true);
  CHECK(net.run_until([&] { return retired == 1; }, 2s));
}

TEST_CASE("retire gives up on the replies for a peer that hangs") {
  const auto [silence, limit] = GENERATE(table<millis, millis>({{5s, 8100ms}, {60s, 13'100ms}}));
  workshop all{1, silence};
  const auto worker = all.hire("w");
  all.net.delay("a", "b", 100ms);
  all.order_many("w");
  all.net.pause("a");
  compat::anon_send(worker, true);
  CHECK(all.net.run_until([&] { return all.retired == 1; }, limit));
  all.net.resume("a");
}

TEST_CASE_METHOD(workshop, "retire says after ten seconds that it waits for an open request") {
  const auto quick = hire("quick");
  const auto stuck = hire("stuck");
  order("quick", caf::make_message(true));
  order("stuck", caf::make_message(false));
  net.advance(9s);
  CHECK(retired == 1);
  CHECK(notices.count("slow_end") == 0);
  net.advance(2s);
  CHECK(notices.count("slow_end") == 1);
  CHECK(notices.count("slow_end", "requests that it has not answered") == 1);
}

TEST_CASE("retire calls only the shards that have sent jobs to the actor") {
  workshop all{4};
  constexpr int workers = 400;
  std::vector<caf::actor> staff;
  staff.reserve(workers);
  for (int i = 0; i < workers; ++i) {
    staff.push_back(all.hire(std::to_string(i), 1ms));
    all.order(std::to_string(i), caf::make_message(std::int32_t{1}));
  }
  const auto handled = [&] { return all.handled_by_idle_shard(all.on("b")); };
  // A retirement ends with a sync, which does reach each shard. So as many syncs are counted first.
  // Both come one at a time, since concurrent syncs would share their requests.
  const auto at_rest = handled();
  int synced = 0;
  for (int i = 0; i < workers; ++i) {
    all.net.system("b").spawn([&](caf::event_based_actor* self) {
      send_request(self, all.on("b"), sync_msg{}).then([&](const sync_reply&) { ++synced; });
    });
    REQUIRE(all.net.run_until([&] { return synced > i; }));
  }
  const auto before = handled();
  for (const auto& one : staff) {
    const auto earlier = all.retired;
    compat::anon_send(one, true);
    REQUIRE(all.net.run_until([&] { return all.retired > earlier; }));
  }
  CHECK(handled() - before < before - at_rest + workers / 2);
}

TEST_CASE_METHOD(workshop, "retire calls no other shard of a tracker without a node") {
  auto& system = net.system("b");
  const auto lobby =
      *find_tracker(system.spawn<tracker_impl>(tracker_options{.name = "local", .pool_size = 4}));
  constexpr int workers = 100;
  for (int i = 0; i < workers; ++i)
    system.spawn([&, i](caf::event_based_actor* self) {
      const own_presence me{self, lobby};
      me.set("workers", std::to_string(i));
      me.retire([this] { ++retired; });
    });
  REQUIRE(net.run_until([&] { return retired == workers; }));
  CHECK(handled_by_idle_shard(lobby) < workers / 2);
}

TEST_CASE("retire also waits for a job from a topic that the actor has left by other means") {
  workshop all{4};
  const auto worker = all.hire("w");
  const auto lobby = all.on("b");
  std::string topic = "side";
  while (lobby.shard_of(topic) == lobby.shard_of("workers")) topic += '+';
  REQUIRE(lobby.track(worker, topic, "w"));
  REQUIRE(lobby.async(ask_msg{topic, "w", caf::make_message(1.0), 3000}, nullptr));
  REQUIRE(lobby.untrack(worker, topic, "w"));
  compat::anon_send(worker, true);
  all.net.advance(2s);
  CHECK(all.retired == 0);
  all.net.advance(2s);
  CHECK(all.retired == 1);
}

TEST_CASE_METHOD(workshop, "a retiring worker without a handle outlives the restart of its shard") {
  const bool is_before_leave = GENERATE(false, true);
  auto worker = hire("w");
  net.delay("a", "b", 100ms);
  const auto shard = on("b").shard(0);
  // The first kills the shard when the worker has just sent its leave.
  if (is_before_leave)
    actors::post(caf::actor_cast<caf::actor>(shard), [&] {
      caf::actor_cast<caf::scheduled_actor*>(shard)->quit(caf::exit_reason::kill);
    });
  compat::anon_send(std::exchange(worker, nullptr), true);
  if (!is_before_leave) {
    net.advance(50ms);
    caf::anon_send_exit(shard, caf::exit_reason::kill);
  }
  CHECK(net.run_until([&] { return retired == 1; }, 5s));
}

} // namespace
} // namespace virtual_full_links

// What a subscription gets that has a `diff` callback, but no `state` callback.
#include "cluster/runtime/simulator.hpp"
#include "test/actors/service/puppet.hpp"
#include "test/actors/virtual_nodes.hpp"

namespace virtual_diff_callbacks {
namespace {

using namespace fixture;
using namespace rollcall;

struct ledger {
  explicit ledger(const limits& bounds = {}, std::size_t shards = 1)
      : net({.name = "lobby", .pool_size = shards, .limits = bounds}) {
    net.advance(5s);
  }

  void subscribe(const selector& topics = on_topic("room")) {
    const auto write = [this](std::uint32_t /*shard*/, const diff& changes) {
      log += with_markers(changes) + ";";
      if (const auto work = std::exchange(during_next_call, nullptr)) work();
    };
    feed = scoped_subscription{net.a.subscribe(topics, {.diff = write}).value()};
  }
  void enter(const std::string& key) const { REQUIRE(net.a.track(host, "room", key)); }
  void depart(const std::string& key) const { REQUIRE(net.a.untrack(host, "room", key)); }
  std::string news() {
    net.advance(5s);
    return std::exchange(log, {});
  }

  std::string log;
  std::function<void()> during_next_call; ///< The subscriber reads nothing meanwhile.
  two_nodes net;
  caf::actor host = net.idle("a");
  scoped_subscription feed;
};

TEST_CASE("a diff callback that falls behind gets the missed changes as one diff") {
  ledger room{{.subscriber_credit = 1}, GENERATE(1U, 3U)};
  room.enter("old");
  room.subscribe(GENERATE(on_topic("room"), on_prefix("ro"), on_all()));
  const bool cancels_out = GENERATE(false, true);
  room.during_next_call = [&] {
    room.enter("visitor");
    room.depart("visitor");
    if (cancels_out) return;
    room.depart("ada");
    room.depart("old");
    room.enter("bob");
  };
  room.enter("ada");
  CHECK(room.news() == (cancels_out ? "+ada!;" : "+ada!;-ada:untracked! -old:untracked! +bob!;"));
  room.enter("eve");
  CHECK(room.news() == "+eve!;");
}

TEST_CASE("a diff callback gets what the restart of a shard has changed") {
  ledger room{{.subscriber_credit = 1}};
  room.subscribe();
  room.enter("ada");
  REQUIRE(room.news() == "+ada!;");
  const auto restart = [&] {
    caf::anon_send_exit(room.net.a.shard(0), caf::exit_reason::kill);
    rollcall::cluster::sleep_for(1s);
  };
  SECTION("while it keeps up") {
    restart();
    CHECK(room.news() == "-ada:moved +ada;");
  }
  SECTION("while it is behind") {
    room.during_next_call = [&] {
      room.depart("bob");
      restart();
    };
    room.enter("bob");
    CHECK(room.news() == "+bob!;-bob:untracked!;-ada:moved +ada;");
  }
  room.depart("ada");
  CHECK(room.news() == "-ada:untracked!;");
}

TEST_CASE("a diff callback gets each change of a burst by itself") {
  ledger room{{.batch = 1}};
  room.subscribe();
  for (const auto* key : {"c", "b", "a"}) room.enter(key);
  REQUIRE(room.news() == "+c!;+b!;+a!;");
  for (const auto* key : {"c", "b", "a"})
    compat::anon_send(room.net.a.shard(0), untrack_msg{room.host.address(), "room", key});
  CHECK(room.news() == "-c:untracked!;-b:untracked!;-a:untracked!;");
}

TEST_CASE("a diff callback gets the changes that a shard makes while the others confirm it") {
  ledger room{{}, 2};
  const auto& lobby = room.net.a;
  std::string elsewhere = "attic";
  while (lobby.shard_of(elsewhere) == lobby.shard_of("room")) elsewhere += '+';
  REQUIRE(lobby.track(room.host, elsewhere, "slow"));
  const auto keep_busy = [&](meta_view) {
    rollcall::cluster::sleep_for(10ms);
    compat::anon_send(lobby.as_actor(), track_msg{room.host.address(), "room", "ada"});
    rollcall::cluster::sleep_for(10ms);
    return meta{};
  };
  compat::anon_send(lobby.as_actor(),
                    update_with_msg{room.host.address(), elsewhere, "slow", keep_busy});
  room.subscribe(on_prefix("ro"));
  CHECK(room.news() == "+ada!;");
}

} // namespace
} // namespace virtual_diff_callbacks

// How the syncs of a tracker share their requests, and how the replies of its shards combine.
#include "actors/state/sync_groups.hpp"

#include "test/support/fixture.hpp"

using namespace fixture;
using rollcall::actors::sync_groups;

TEST_CASE("a peer is synced only if it is synced in every shard") {
  rollcall::sync_reply sum{{"all", "late", "restarting"}, {"hung"}};
  rollcall::actors::add_sync_reply(sum, {{"all", "hung", "starting"}, {"late"}});
  CHECK(sum.synced == std::vector<std::string>{"all"});
  CHECK(sum.timed_out == std::vector<std::string>{"hung", "late"});
}

TEST_CASE("a sync joins a group only if it has the same timeout and has not begun") {
  sync_groups groups;
  int replies = 0;
  const auto count = [&replies](const auto&) { ++replies; };
  const auto first = groups.join({100}, count, 0ms);
  CHECK(first->is_alone);
  CHECK(!groups.join({100}, count, 1ms));
  CHECK(groups.join({200}, count, 1ms));
  const auto finish = groups.close(first);
  const auto second = groups.join({100}, count, 1ms);
  REQUIRE(second);
  CHECK(!second->is_alone);
  CHECK(groups.join({100}, count, 2ms + sync_groups::max_age));
  finish(rollcall::sync_reply{});
  CHECK(replies == 2);
}

TEST_CASE("a tracker rejects a sync while too many are open") {
  sync_groups groups;
  std::size_t rejected = 0;
  const auto count = [&](const auto& reply) { rejected += code(reply) == errc::limit_reached; };
  const auto all = groups.join({}, count, 0ms);
  for (std::size_t i = 0; i < sync_groups::max_callers; ++i) groups.join({}, count, 0ms);
  CHECK(rejected == 1);
  groups.close(all)(rollcall::sync_reply{});
  CHECK(groups.join({}, count, 0ms));
}

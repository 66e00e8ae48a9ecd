// The shards of an endpoint.
#include "cluster/mesh/shard_registry.hpp"

#include "test/support/catch.hpp"

namespace rollcall::cluster {
namespace {

struct two_attached_shards {
  two_attached_shards() {
    lobby.name = "lobby";
    shards.attach(lobby, 2, 'b');
    shards.attach(lobby, 0, 'a');
  }

  hello::tracker lobby;
  shard_registry<char> shards;
};

} // namespace

TEST_CASE_METHOD(two_attached_shards, "a shard is found by its number, and can be replaced") {
  CHECK(shards.find("lobby", 1) == nullptr);
  CHECK(shards.find("other", 0) == nullptr);
  CHECK(*shards.find("lobby", 2) == 'b');
  shards.attach(lobby, 2, 'c');
  std::string all;
  shards.for_each([&](char handle) { all += handle; });
  CHECK(all == "ac");
}

TEST_CASE_METHOD(two_attached_shards, "a tracker is announced until its last shard is detached") {
  CHECK(shards.detach_if([](const auto& one) { return one.shard == 0; }) == std::vector{'a'});
  CHECK(shards.trackers().size() == 1);
  shards.detach_if([](const auto& one) { return one.shard == 2; });
  CHECK(shards.trackers().empty());
}

TEST_CASE_METHOD(two_attached_shards, "only the first shard that is behind a peer reports it") {
  CHECK(shards.set_behind("lobby", 0, {"x"}) == std::vector<std::string>{"x"});
  CHECK(shards.set_behind("lobby", 2, {"x", "y"}) == std::vector<std::string>{"y"});
  CHECK(shards.set_behind("lobby", 1, {"z"}).empty());
  shards.attach(lobby, 2, 'c');
  CHECK(shards.peers_behind() == std::set<std::string>{"x"});
}

} // namespace rollcall::cluster

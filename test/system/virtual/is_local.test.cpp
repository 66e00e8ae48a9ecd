// Which presences a tracker takes for its own.
#include "test/actors/service/puppet.hpp"
#include "test/actors/virtual_nodes.hpp"

namespace virtual_locals {
namespace {

using namespace fixture;
using namespace rollcall;

std::string local_keys(const tracker& asked, const tracker& listing) {
  std::string keys;
  for (const auto one : listing.list("room"))
    if (asked.is_local(one.who())) keys += one.key();
  return keys;
}

TEST_CASE("is_local: the presences of peers, of other trackers and of a predecessor are not") {
  virtual_nodes net;
  const auto peer = net.started("a", {.name = "lobby", .pool_size = 3});
  const auto old = net.started("b", {.name = "lobby", .pool_size = 3});
  const auto other = net.started("b", {.name = "other"});
  REQUIRE(peer.track(net.idle("a"), "room", "p"));
  REQUIRE(old.track(net.idle("b"), "room", "o"));
  REQUIRE(other.track_lease("room", "x", {}, 1min));
  net.advance(5s);
  CHECK(local_keys(old, old) == "o");
  CHECK(local_keys(other, other) == "x");
  CHECK(local_keys(old, other).empty());
  CHECK(local_keys(tracker{}, old).empty());

  REQUIRE(old.drain(1min));
  net.stop("b");
  net.start("b");
  const auto fresh = net.started("b", {.name = "lobby", .pool_size = 3});
  REQUIRE(fresh.track(net.idle("b"), "room", "f"));
  net.advance(5s);
  REQUIRE(keys(fresh.list("room")) == "f o p");
  CHECK(local_keys(fresh, fresh) == "f");
}

TEST_CASE("is_local: a handler can ask, also while its shard restarts, and old pids stay local") {
  std::string log;
  tracker lobby;
  virtual_nodes net;
  const auto note = [&](const auto& /*context*/, const diff& changes) {
    for (const auto& one : changes.at(0).joins)
      log += one.key + (lobby.is_local(one.who) ? "! " : " ");
  };
  const auto peer = net.started("a", {.name = "lobby"});
  lobby = net.started("b", {.name = "lobby"}, scripted_handler({.diff = note}));
  REQUIRE(peer.track(net.idle("a"), "room", "bob"));
  net.advance(5s);
  REQUIRE(lobby.track(net.idle("b"), "room", "ada"));
  const auto before = lobby.list("room").to_vector().at(0).who;
  crash_later(lobby.shard(0));
  net.advance(5s);
  CHECK(log == "bob ada! bob ada! ");
  REQUIRE(lobby.list("room").to_vector().at(0).who != before);
  CHECK(lobby.is_local(before));
}

} // namespace
} // namespace virtual_locals

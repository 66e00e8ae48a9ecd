// Why a peer has no link, what a cluster refuses to dispatch, and the members of the small structs.
#include "check.hpp"

#include <caf/all.hpp>

#include <rollcall/ready.hpp>
#include <rollcall/rollcall.hpp>
#include <string>
#include <vector>

using rollcall::errc;

// Users take replies apart, so none of them may gain a member.
[[maybe_unused]] void take_apart() {
  [[maybe_unused]] auto [tracked] = rollcall::track_reply{};
  [[maybe_unused]] auto [done, refusal, limit] = rollcall::track_many_reply{};
  [[maybe_unused]] auto [next, previous] = rollcall::update_reply{};
  [[maybe_unused]] auto [lease, leased] = rollcall::lease_reply{};
  [[maybe_unused]] auto [renewed, missing] = rollcall::renew_reply{};
  [[maybe_unused]] auto [presences] = rollcall::presences_reply{};
  [[maybe_unused]] auto [count, keys] = rollcall::count_reply{};
  [[maybe_unused]] auto [topics] = rollcall::topics_reply{};
  [[maybe_unused]] auto [replicas] = rollcall::replicas_reply{};
  [[maybe_unused]] auto [stats] = rollcall::stats_reply{};
  [[maybe_unused]] auto [resolved, first] = rollcall::resolve_reply{};
  [[maybe_unused]] auto [story] = rollcall::why_reply{};
  [[maybe_unused]] auto [nodes, actors] = rollcall::dispatch_reply{};
  [[maybe_unused]] auto [subscription] = rollcall::subscribe_reply{};
  [[maybe_unused]] auto [state_id, state_shard, state] = rollcall::state_msg{};
  [[maybe_unused]] auto [diff_id, diff_shard, changes] = rollcall::diff_msg{};
  [[maybe_unused]] auto [name, address, link, reason, warning, version, via, code] =
      rollcall::cluster_peer{};
}

int main() {
  rollcall::config first_config;
  rollcall::config second_config;
  caf::actor_system first{first_config};
  caf::actor_system second{second_config};
  std::string address;
  {
    const rollcall::scoped_node a{
        must(rollcall::start_cluster(first, {.node_name = "a", .cluster_name = "released"}))};
    const rollcall::scoped_node b{must(rollcall::start_cluster(
        second, {.node_name = "b", .cluster_name = "another", .seeds = {a->listen()}}))};
    address = a->listen();
    until("b knows that a refuses it", [&] {
      const auto peers = answer_of([&] { return b->peers(); });
      return !peers.empty() && peers[0].code != errc::none && peers[0].code != errc::unreachable;
    });

    // A message may leave out its meta, and the handle of an actor does not cross a cluster.
    const auto lobby =
        must(rollcall::start_tracker(first, {}, {.name = "lobby"}, *a)).with_timeout(patience);
    const caf::scoped_actor ada{first};
    const rollcall::track_msg without_meta{ada->address(), "room", "ada"};
    must(lobby.track(without_meta.who, without_meta.topic, without_meta.key, without_meta.meta));
    CHECK(refused(lobby.dispatch("room", caf::make_message(caf::actor_cast<caf::actor>(ada))),
                  errc::cannot_travel));
  }
  // The port of a node is free once the node has stopped.
  const rollcall::scoped_node again{must(rollcall::start_cluster(
      first, {.node_name = "a", .cluster_name = "released", .listen = address}))};
  CHECK(again->listen() == address);
  return failures == 0 ? 0 : 1;
}

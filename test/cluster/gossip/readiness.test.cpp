// The rules of readiness. Invariant S16 checks them in every simulated run as well.
#include "cluster/gossip/readiness.hpp"

#include "test/support/catch.hpp"

#include <chrono>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

namespace {

/// A node with one shard, which is linked to b and has not merged b's presences yet.
struct joining_node {
  node_snapshot node{"lobby",
                     {{"b", "10.0.0.2:4001", contact_state::linked, {}, 0s, {"lobby"}}},
                     {{{{"b", {1, 1}}, replica_status::up, 0, true, true}}}};
  readiness rules{0s, 5s};

  peer_contact& b() { return node.peers.front(); }
  replica_info& copy_of_b() { return node.shards.front().front(); }
  readiness_verdict at(instant now) { return rules.evaluate(node, now); }
};

} // namespace

TEST_CASE_METHOD(joining_node, "readiness: a node without peers is ready at once") {
  node.peers.clear();
  CHECK(at(0s).ready());
}

TEST_CASE_METHOD(joining_node, "readiness: a pause in a transfer is waited out") {
  CHECK(at(0s).missing == "the presences of b are still arriving");
  copy_of_b().clock = 4096;
  CHECK_FALSE(at(15s).ready());
  CHECK_FALSE(at(30s).ready());
  copy_of_b().synced = true;
  const auto verdict = at(31s);
  CHECK(verdict.ready());
  CHECK(verdict.skipped.empty());
}

TEST_CASE_METHOD(joining_node, "readiness: bytes that arrive are progress") {
  copy_of_b().receiving = true;
  for (auto now = 0s; now < 5min; now += 10s) REQUIRE_FALSE(at(now).ready());
}

TEST_CASE_METHOD(joining_node, "readiness: a peer that hangs is skipped, and named") {
  CHECK_FALSE(at(0s).ready());
  CHECK_FALSE(at(readiness::stall_timeout - 1ms).ready());
  const auto verdict = at(readiness::stall_timeout);
  REQUIRE(verdict.skipped.size() == 1);
  CHECK(verdict.skipped.front().name == "b");
}

TEST_CASE_METHOD(joining_node, "readiness: a known peer gets the time to find a relay") {
  copy_of_b().synced = true;
  node.peers.push_back({"c", "10.0.0.3:4001", contact_state::unreachable, "no route"});
  CHECK(at(0s).missing == "there is no link yet to c");
  CHECK_FALSE(at(readiness::link_timeout - 1ms).ready());
  const auto verdict = at(readiness::link_timeout);
  REQUIRE(verdict.skipped.size() == 1);
  CHECK(verdict.skipped.front().reason == "there is no link to it (no route)");
}

TEST_CASE_METHOD(joining_node, "readiness: dead seeds and peers that are gone hold nobody back") {
  copy_of_b().synced = true;
  node.peers.push_back({"", "10.0.0.3:4001", contact_state::unreachable});
  node.peers.push_back({"d", "10.0.0.4:4001", contact_state::left});
  node.peers.push_back({"e", "10.0.0.5:4001", contact_state::unreachable, "no route", 1min});
  const auto verdict = at(0s);
  CHECK(verdict.ready());
  CHECK(verdict.skipped.empty());
}

TEST_CASE_METHOD(joining_node, "readiness: the first node of a cluster stops waiting for seeds") {
  node.peers = {{"", "10.0.0.3:4001", contact_state::unreachable}};
  CHECK(at(4s).missing == "no seed has answered yet");
  CHECK(at(5s).ready());
}

TEST_CASE_METHOD(joining_node, "readiness: a node that shares no tracker is never ready") {
  node.shards.front().clear();
  b().trackers = {"loby"};
  b().shares_no_tracker = true;
  CHECK(at(1h).missing.contains("it runs lobby, and b runs loby"));
}

TEST_CASE_METHOD(joining_node, "readiness: a second tracker that no peer runs yet is ready") {
  node.shards.front().clear();
  b().trackers = {"games"};
  CHECK(at(0s).missing == "b has not said whether it runs the tracker lobby");
  CHECK_FALSE(at(10s).ready());
  b().missing_trackers = {"lobby"};
  const auto verdict = at(10s);
  CHECK(verdict.ready());
  CHECK(verdict.skipped.empty());
}

TEST_CASE_METHOD(joining_node, "readiness: a peer that never confirms its trackers is named") {
  node.shards.front().clear();
  b().trackers.clear();
  CHECK_FALSE(at(0s).ready());
  const auto verdict = at(readiness::stall_timeout);
  REQUIRE(verdict.skipped.size() == 1);
  CHECK(verdict.skipped.front().reason == "it has not said whether it runs the tracker lobby");
}

TEST_CASE_METHOD(joining_node, "readiness: a node is not ready while all its peers ignore it") {
  copy_of_b().hears_us.reset();
  CHECK(at(0s).missing == "b has not accepted this node yet");
  CHECK(at(1h).missing.contains("max_replicas"));
  CHECK(at(1h).needs_warning);
  node.peers.push_back({"tool", "10.0.0.9:4001", contact_state::linked});
  node.peers.back().missing_trackers = {"lobby"};
  node.rejects_incarnations = true; // Neither concerns b.
  CHECK(at(1h).missing.contains("max_replicas"));
  auto& replicas = node.shards.front();
  replicas.insert(replicas.begin(), {{"a", {1, 1}}, replica_status::up, 0})->is_outdated = true;
  CHECK(at(1h).missing.contains("correct the clocks"));
  node.peers.push_back({"c", "10.0.0.3:4001", contact_state::linked, {}, 0s, {"lobby"}});
  node.shards.front().push_back({{"c", {1, 1}}, replica_status::up, 0, true, true, true});
  CHECK(at(1h).ready());
}

TEST_CASE_METHOD(joining_node, "readiness: a seed that responds and closes is not absent") {
  node.peers = {{"", "10.0.0.3:4001", contact_state::unreachable, "it has closed"}};
  node.peers.front().has_responded = true;
  CHECK(at(1s).cause == obstacle::discovery);
  CHECK(at(1h).missing == "the seed 10.0.0.3:4001 refuses this node: it has closed");
  node.peers.front().has_responded = false;
  CHECK(at(1h).ready());
}

#include "cluster/gossip/readiness.hpp"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

namespace rollcall::cluster {

namespace {

bool is_linked_contact(const peer_contact& peer) { return peer.state == contact_state::linked; }

bool lists_tracker(const std::vector<std::string>& names, const std::string& tracker) {
  return std::find(names.begin(), names.end(), tracker) != names.end();
}

std::string describe_refusal(const peer_contact& peer) {
  return "the seed " + peer.address + " refuses this node: " + peer.reason;
}

/// The verdict names the first thing that is missing.
void keep_waiting(readiness_verdict& verdict, std::string why) {
  if (verdict.missing.empty()) verdict.missing = std::move(why);
}

} // namespace

readiness::transfer_map readiness::sum_transfers(const node_snapshot& node) {
  transfer_map result;
  for (const auto& replicas : node.shards) {
    for (const auto& replica : replicas) {
      auto& sum = result[replica.id.name];
      // A synced shard keeps merging new changes, which is no progress of the transfer.
      if (!replica.synced) sum.clock_sum += replica.clock;
      if (replica.synced || replica.hears_us.value_or(false)) sum.has_acknowledged = true;
      if (replica.status != replica_status::up) continue;
      ++sum.shards_heard;
      if (replica.synced) ++sum.shards_synced;
      sum.receiving = sum.receiving || replica.receiving;
      (replica.hears_us.value_or(true) ? sum.accepts_us : sum.rejects_us) = true;
    }
  }
  return result;
}

/// Returns a problem that cuts this node off from all peers, and that waiting does not solve.
std::string readiness::find_misconfiguration(const node_snapshot& node,
                                             const transfer_map& transfers) {
  if (std::none_of(node.peers.begin(), node.peers.end(), is_linked_contact)) {
    for (const auto& peer : node.peers)
      if (peer.state == contact_state::rejected) return describe_refusal(peer);
    return {};
  }
  bool rejected = false;
  bool shares_a_tracker = false;
  const peer_contact* stranger = nullptr;
  for (const auto& peer : node.peers) {
    if (!is_linked_contact(peer)) continue;
    if (const auto i = transfers.find(peer.name); i != transfers.end()) {
      if (i->second.accepts_us) return {};
      rejected = rejected || i->second.rejects_us;
    }
    if (peer.trackers.empty()) continue;
    if (peer.shares_no_tracker)
      stranger = &peer;
    else
      shares_a_tracker = true;
  }
  if (rejected)
    return "the other nodes refuse this node, because its start time is more than a day ahead of "
           "their clocks: correct the clocks, and restart this node if its clock was wrong";
  if (node.rejects_incarnations)
    return "this node refuses the other nodes, because their start times are more than a day ahead "
           "of its clock: correct the clocks, and restart the other nodes if their clocks were "
           "wrong";
  if (stranger != nullptr && !shares_a_tracker)
    return "this node shares no tracker with its peers: it runs " + node.tracker + ", and "
           + stranger->name + " runs " + stranger->trackers.front()
           + "; use the same tracker name on all nodes";
  return {};
}

/// Finds the refusals that look like a delay at first. Call it when no timeout is left.
readiness_verdict readiness::find_exclusion(const node_snapshot& node,
                                            const transfer_map& transfers) {
  bool is_ignored = false;
  bool has_bystander = false;
  for (const auto& peer : node.peers) {
    if (!is_linked_contact(peer)) continue;
    const auto& sum = transfers.at(peer.name);
    const bool runs_tracker = sum.shards_heard > 0 || lists_tracker(peer.trackers, node.tracker);
    if (sum.has_acknowledged || node.shards.empty()) return {};
    if (!runs_tracker) has_bystander = true;
    if (sum.shards_heard > 0) is_ignored = true; // A peer whose shards are silent is down.
  }
  const auto is_outdated = [](const auto& shard) { return !shard.empty() && shard[0].is_outdated; };
  if (is_ignored && std::ranges::any_of(node.shards, is_outdated))
    return {"the other nodes ignore this node, because the start time of its previous run is more "
            "than a day ahead of its clock: correct the clocks",
            {},
            obstacle::configuration};
  if (is_ignored)
    return {"the other nodes ignore the tracker " + node.tracker
                + " of this node: raise their max_replicas (--max-replicas) if they log no_room",
            {},
            obstacle::configuration,
            true};
  const auto refuser = std::ranges::find_if(node.peers, &peer_contact::has_responded);
  if (has_bystander || refuser == node.peers.end()) return {};
  return {describe_refusal(*refuser), {}, obstacle::configuration};
}

const readiness::progress& readiness::record_progress(const peer_contact& peer, const transfer& sum,
                                                      instant now) {
  auto& known = progress_.try_emplace(peer.name, progress{sum.clock_sum, now}).first->second;
  if (is_linked_contact(peer) && !known.first_linked) {
    known.first_linked = now;
    known.last_change = now;
  }
  const auto before = std::exchange(known.clock_sum, sum.clock_sum);
  // The sum falls when a shard is synced, but also when the copy of a dead peer is dropped.
  if (sum.clock_sum > before || (sum.clock_sum < before && sum.shards_heard > 0) || sum.receiving)
    known.last_change = now;
  return known;
}

void readiness::evaluate_peer(const node_snapshot& node, const peer_contact& peer,
                              const transfer& sum, instant now, readiness_verdict& verdict) {
  const auto& known = record_progress(peer, sum, now);
  if (sum.shards_synced == node.shards.size() || peer.state == contact_state::left) return;
  const auto stalled_for = now - known.last_change;

  if (!is_linked_contact(peer)) {
    if (peer.absent_for >= now - start_ + link_timeout) return; // It was gone before we started.
    const bool may_connect = peer.state != contact_state::rejected && peer.absent_for < link_timeout
                             && stalled_for < (known.first_linked ? stall_timeout : link_timeout);
    if (may_connect)
      keep_waiting(verdict, "there is no link yet to " + peer.name);
    else
      verdict.skipped.push_back({peer.name, "there is no link to it (" + peer.reason + ")"});
    return;
  }

  if (sum.shards_heard == 0 && lists_tracker(peer.missing_trackers, node.tracker)) return;
  const bool runs_tracker = sum.shards_heard > 0 || lists_tracker(peer.trackers, node.tracker);
  const auto unconfirmed = " has not said whether it runs the tracker " + node.tracker;
  if (stalled_for < stall_timeout && sum.shards_heard > 0 && !sum.has_acknowledged)
    keep_waiting(verdict, peer.name + " has not accepted this node yet");
  else if (stalled_for < stall_timeout)
    keep_waiting(verdict, runs_tracker ? "the presences of " + peer.name + " are still arriving"
                                       : peer.name + unconfirmed);
  else if (runs_tracker)
    verdict.skipped.push_back({peer.name, "its transfer has made no progress for "
                                              + std::to_string(stalled_for.count() / 1000) + " s"});
  else
    verdict.skipped.push_back({peer.name, "it" + unconfirmed});
}

readiness_verdict readiness::evaluate(const node_snapshot& node, instant now) {
  auto transfers = sum_transfers(node);
  if (auto problem = find_misconfiguration(node, transfers); !problem.empty())
    return {std::move(problem), {}, obstacle::configuration};

  readiness_verdict verdict;
  const bool waits_for_seeds = now - start_ < alone_after_;
  if (waits_for_seeds && !node.peers.empty()
      && std::none_of(node.peers.begin(), node.peers.end(), is_linked_contact))
    keep_waiting(verdict, "no seed has answered yet");
  if (waits_for_seeds && std::ranges::any_of(node.peers, &peer_contact::may_lack_members))
    keep_waiting(verdict, "its peers are starting, too, and other nodes may still connect");
  if (verdict.ready()) verdict.cause = obstacle::peers;

  std::set<std::string_view> names;
  for (const auto& peer : node.peers) {
    if (!peer.name.empty()) {
      names.insert(peer.name);
      evaluate_peer(node, peer, transfers[peer.name], now, verdict);
    } else if (waits_for_seeds && peer.state == contact_state::untried) {
      keep_waiting(verdict, "there is no link yet to " + peer.address);
    }
  }
  std::erase_if(progress_, [&](const auto& entry) { return !names.contains(entry.first); });
  if (!verdict.ready())
    verdict.skipped.clear();
  else if (auto exclusion = find_exclusion(node, transfers); !exclusion.ready())
    return exclusion;
  return verdict;
}

bool readiness::is_complete(const node_snapshot& node, instant alone_in) {
  // The program may still add its peers, or they may dial this node.
  if (std::ranges::all_of(node.peers, &peer_contact::is_self)) return alone_in == instant{0};
  const auto verdict = readiness{instant{0}, alone_in}.evaluate(node, instant{0});
  return verdict.ready() && verdict.skipped.empty()
         && std::ranges::any_of(node.peers, is_linked_contact);
}

} // namespace rollcall::cluster

// Decides whether a node that has just started has the presences of its peers.
//
//     readiness check{start, alone_after};
//     auto verdict = check.evaluate(snapshot, now);   // repeat until verdict.ready()
//
// The verdict follows from what the state machines know: which peers exist, and whether each shard
// has reached the clock that a peer announced in its first reply. Timeouts only bound the wait for
// a peer that makes no progress, and the verdict names each peer that timed out. No timeout makes
// a node ready while all the peers that it reaches reject or ignore it.
//
// Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"
#include "base/peer_contact.hpp"
#include "cluster/gossip/gossip.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::cluster {

/// What a node knows at one moment.
struct node_snapshot {
  std::string tracker;
  std::vector<peer_contact> peers;
  std::vector<std::vector<replica_info>> shards; ///< The replicas of each running shard.
  bool rejects_incarnations = false; ///< A peer's incarnation was too far ahead of our clock.
};

struct skipped_peer {
  std::string name;
  std::string reason;
};

/// What keeps a node from being ready.
enum class obstacle : std::uint8_t {
  discovery,     ///< It may not know all of its peers yet.
  peers,         ///< It waits for known peers.
  configuration, ///< Waiting does not help.
};

struct readiness_verdict {
  std::string missing;                 ///< What the node is waiting for; empty if it is ready.
  std::vector<skipped_peer> skipped{}; ///< The peers that a ready node has stopped waiting for.
  obstacle cause = obstacle::discovery;
  bool needs_warning = false; ///< No event has reported this cause.

  bool ready() const noexcept { return missing.empty(); }
};

class readiness {
public:
  /// The longest wait for a linked peer from which nothing arrives. It is long enough to replace a
  /// failing path by a relay.
  static constexpr instant stall_timeout{20'000};
  /// The longest wait for a link to a known peer. It is long enough to find a relay.
  static constexpr instant link_timeout{10'000};

  /// `alone_after` is the longest wait for the first response of a seed.
  readiness(instant start, instant alone_after) : start_(start), alone_after_(alone_after) {}

  /// Complexity: O(peers * shards * log peers).
  readiness_verdict evaluate(const node_snapshot&, instant now);

  /// Returns true if the node is ready without giving up on a peer or on all of its seeds.
  /// `alone_in` is what remains of `alone_after`.
  static bool is_complete(const node_snapshot&, instant alone_in);

private:
  /// The replicas of one peer, summed over our shards.
  struct transfer {
    std::size_t shards_heard = 0;
    std::size_t shards_synced = 0;
    std::uint64_t clock_sum = 0;
    bool receiving = false;
    bool accepts_us = false;
    bool rejects_us = false;
    bool has_acknowledged = false;
  };
  using transfer_map = std::map<std::string, transfer>;

  struct progress {
    std::uint64_t clock_sum = 0;
    instant last_change{0};
    std::optional<instant> first_linked{};
  };

  static transfer_map sum_transfers(const node_snapshot&);
  static std::string find_misconfiguration(const node_snapshot&, const transfer_map&);
  static readiness_verdict find_exclusion(const node_snapshot&, const transfer_map&);
  const progress& record_progress(const peer_contact&, const transfer&, instant now);
  void evaluate_peer(const node_snapshot&, const peer_contact&, const transfer&, instant now,
                     readiness_verdict&);

  instant start_;
  instant alone_after_;
  std::map<std::string, progress> progress_; ///< By the name of the peer.
};

} // namespace rollcall::cluster

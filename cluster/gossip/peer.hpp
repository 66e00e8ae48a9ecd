// What a shard knows about one other node.
//
// The parts of the state machine share one record per peer, so that a frame costs one lookup.
#pragma once

#include "base/indexed_map.hpp"
#include "cluster/gossip/flow.hpp"
#include "cluster/gossip/gossip.hpp"
#include "cluster/gossip/lives.hpp"
#include "cluster/gossip/pace.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

namespace rollcall::cluster {

/// How far a frame's deltas have been merged.
struct merge_position {
  std::size_t next = 0;       ///< delta
  crdt::clock_value done = 0; ///< of it
  bool moved = false;         ///< a prefix
  bool seen = false;          ///< by readers: a presence joined or left
};

/// A frame that ends very many presences, and is merged in pieces.
struct pending_merge {
  std::string bytes; ///< the memory that `what` views
  frame what;
  merge_position at;
  frame_order order;
};

/// Our request to one peer.
struct sync_round {
  sync_mark request;
  instant sent_at{0};
  std::optional<crdt::clock_value> their_clock{}; ///< Is set by the response.
};

/// The state for one incarnation of a peer.
struct peer_sync {
  std::optional<sync_round> round;
  std::optional<sync_mark> owed; ///< Its request, until we show its changes up to that clock.
};

/// The state that ends with an incarnation of the peer, by the part that maintains it.
struct incarnation_state {
  // peer_lives
  std::optional<peer_life> life;
  std::optional<bool> hears_us; ///< as in replica_info
  // drains
  bool drain_heard = false; ///< it knows that we drain
  // drain_transfer
  answer_window drained_sent;
  transfer_pace drained_pace;
  std::uint64_t drained_read = 0; ///< The `read_proof` of its last response.
  // receiver
  std::unique_ptr<pending_merge> pending; ///< its frame that is being merged
  // sender
  send_window flow;
  crdt::clock_value pushed = 0; ///< Our clock when it was last sent changes before a flush.
  bool told_of_gap = false; ///< It got our clock in place of deltas, and its window is still full.
  bool is_owed_clock = false; ///< Further deltas have not fit since then.
  // puller
  pull_state pull;
  // responder
  answer_window answered;
  transfer_pace pace;          ///< It outlives a link, since it learns from the loss.
  std::optional<answer> reply; ///< our answer that is under way
  // syncer
  peer_sync sync;
  // claims
  clock_list shown;        ///< Its last `shown_response`.
  instant shown_at{0};     ///< When that arrived.
  instant ask_shown_at{0}; ///< Until then, a `shown_request` may be in flight.
};

/// The state that the machine keeps about one other node, as long as the node's link is up or a
/// life of it is held. A node that is permdown and not linked takes no memory.
struct peer : incarnation_state {
  link_state link;
  bool gap = false;                   ///< counted by the puller
  bool greeted = false;               ///< it got the presences of our restored life
  std::optional<instant> corrected;   ///< when it was last sent a higher life of its name
  std::optional<incarnation> refused; ///< the life too far ahead that was reported last

  bool up() const noexcept { return life && life->up; }
  void forget_life() { static_cast<incarnation_state&>(*this) = incarnation_state(); }

  /// Call it when our frames in flight are lost, or will be ignored.
  void forget_requests() {
    pushed = 0;
    told_of_gap = is_owed_clock = false;
    sync.round.reset();
    shown.clear();
    ask_shown_at = {};
  }
  void forget_frames_in_flight() {
    pull.abandon();
    flow.clear();
    answered.clear();
    drained_sent.clear();
  }
  void forget_our_incarnation() {
    forget_requests();
    pull.abandon();
    flow.clear();
    reply.reset();
    drain_heard = false;
  }
};

/// Ordered by name, so that the same events give the same actions.
using peer_map = crdt::indexed_map<std::string, peer>;

/// Returns the clock of the replica, or null if it is not in the list.
inline const crdt::clock_value* find_clock(const clock_list& list, const replica_id& who) {
  for (auto& [id, clock] : list)
    if (id == who) return &clock;
  return nullptr;
}

} // namespace rollcall::cluster

// Decides when the leave of a peer's presence waits, and what releases it.
//
//   a leave arrives ------------+-------------------------------+
//         | 1                   | 2                             | otherwise
//         v          3          v          4               5    v
//       HELD -------------> DEFERRED -----------> UNLISTED --> REPORTED
//         |                     | 5                             ^
//         +---------------------+-------------------------------+
//           3
//
// Readers still list the presence of a held or deferred leave. The handler and the subscribers know
// the presence until its leave is reported.
//
// 1. The copy is catching up, so it may lack the join that replaces the presence. The leave belongs
//    to an update, to the last presence of its key, or to a presence that was taken over.
// 2. An earlier message of the peer waits, or the key may join in the same batch (`timing_for`).
// 3. The copy has caught up, or is hidden. If the catch-up is overdue, or the owner is gone in a
//    drain, the leave waits only for `behind_after` (`due_since`). It is then deferred if the
//    copy's other leaves are being deferred, and reported otherwise.
// 4. The diffs of its frame or batch have been reported. So the receiver of a later message does
//    not find the presence.
// 5. No earlier message waits. If its key joins in the batch, that join has been reported.
//
// In any state, a leave is also reported
// - with the next join of its actor and key;
// - with the next join of its key, unless it belongs to an update or that join passes a message;
// - when a delta needs its room under a presence limit;
// - when its copy is dropped, or is hidden while readers list the presence.
//
// The inbox only says how it takes each frame (`frame_order`), and how far it is
// (`op_release_leaves`). Each copy stores its leaves (crdt/pending_leaves.hpp), and the merge
// applies the conditions that concern single presences (crdt/merge_leaves.cpp).
#pragma once

#include "cluster/gossip/drains.hpp"

#include <set>

namespace rollcall::cluster {

class delayed_leaves {
public:
  delayed_leaves(shard_context& ctx, const drains& draining) : ctx_(ctx), drains_(draining) {}

  /// Returns true if the whole frame must wait for a message.
  bool must_postpone(const frame&, const frame_order&) const;
  /// Calls `store::merge` for a delta of that copy, and keeps the leaves that must wait.
  crdt::store::merged merge(const crdt::remote_slice&, const crdt::delta&, const frame_order&,
                            std::size_t max_leaves, crdt::clock_value& done, crdt::changes& out);
  /// Returns the order for the rest of a frame that is set aside.
  static frame_order for_later_step(const frame_order&);

  /// Reports or unlists deferred leaves.
  void on(const op_release_leaves&);
  /// Returns true if some held leaves need not wait any longer.
  bool has_due_leaves();
  /// Requires `has_due_leaves`.
  void release_due_leaves();
  void finish_step();

private:
  crdt::leave_timing timing_for(const frame_order&) const;
  bool is_orphaned(const crdt::remote_slice&) const;
  instant due_since(const crdt::remote_slice&) const;

  shard_context& ctx_;
  const drains& drains_;
  std::set<replica_id> holding_;   ///< These copies have held leaves.
  std::set<replica_id> deferring_; ///< The leaves of these copies wait for `op_release_leaves`.
};

} // namespace rollcall::cluster

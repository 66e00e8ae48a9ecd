// Merges the deltas of heartbeats and state frames into our copies, and audits the result.
#pragma once

#include "cluster/gossip/peer_lives.hpp"
#include "cluster/gossip/puller.hpp"
#include "cluster/gossip/sender.hpp"

#include <deque>
#include <set>
#include <string>

namespace rollcall::cluster {

class receiver {
public:
  receiver(shard_context& ctx, sender& sending, puller& pulling, drains& draining,
           peer_lives& peers)
      : ctx_(ctx), sender_(sending), puller_(pulling), drains_(draining), lives_(peers) {}

  void on_heartbeat(peer&, const frame&, const frame_in&);
  void on_state(peer&, const frame&, const frame_in&);
  bool is_merging() const noexcept { return !merging_.empty(); }
  void merge_piece(); ///< of a frame that was set aside
  void on(const op_release_leaves&);
  /// Returns true if some held leaves need not wait any longer.
  bool has_due_leaves();
  void release_due_leaves();
  void finish_step();

private:
  bool merge_some(peer&, const frame&, std::size_t bytes, merge_position&);
  void keep_pending(peer&, std::string_view bytes, const merge_position&);
  void merged(peer&, const frame&, const merge_position&); ///< the whole frame
  void audit(peer&, const frame&);                         ///< its sum with that of our copy
  void measure_lag(peer&, const frame&);
  bool is_orphaned(const crdt::remote_slice&) const;
  instant due_since(const crdt::remote_slice&) const;

  shard_context& ctx_;
  sender& sender_;
  puller& puller_;
  drains& drains_;
  peer_lives& lives_;
  std::deque<std::string> merging_; ///< peers that have a frame set aside
  std::set<replica_id> deferring_;  ///< copies whose leaves wait for `op_release_leaves`
  std::set<replica_id> holding_;    ///< copies that have held leaves
};

} // namespace rollcall::cluster

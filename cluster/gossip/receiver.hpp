// Merges the deltas of heartbeats and state frames into our copies, and audits the result.
#pragma once

#include "cluster/gossip/delayed_leaves.hpp"
#include "cluster/gossip/peer_lives.hpp"
#include "cluster/gossip/puller.hpp"
#include "cluster/gossip/sender.hpp"

#include <deque>
#include <string>

namespace rollcall::cluster {

class receiver {
public:
  receiver(shard_context& ctx, sender& sending, puller& pulling, peer_lives& peers,
           delayed_leaves& leaves)
      : ctx_(ctx), sender_(sending), puller_(pulling), lives_(peers), leaves_(leaves) {}

  void on_heartbeat(peer&, const frame&, const frame_in&);
  void on_state(peer&, const frame&, const frame_in&);
  bool is_merging() const noexcept { return !merging_.empty(); }
  void merge_piece(); ///< of a frame that was set aside

private:
  bool merge_some(peer&, const frame&, std::size_t bytes, const frame_order&, merge_position&);
  void keep_pending(peer&, const frame_in&, const merge_position&);
  void merged(peer&, const frame&, const merge_position&); ///< the whole frame
  void audit(peer&, const frame&);                         ///< its sum with that of our copy
  void measure_lag(peer&, const frame&);

  shard_context& ctx_;
  sender& sender_;
  puller& puller_;
  peer_lives& lives_;
  delayed_leaves& leaves_;
  std::deque<std::string> merging_; ///< peers that have a frame set aside
};

} // namespace rollcall::cluster

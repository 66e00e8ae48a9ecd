// Merges the deltas of heartbeats and state frames into our copies, and audits the result.
#pragma once

#include "cluster/gossip/peer_lives.hpp"
#include "cluster/gossip/puller.hpp"
#include "cluster/gossip/sender.hpp"

#include <deque>
#include <optional>
#include <string>

namespace rollcall::cluster {

/// Consecutive frames of one link that are taken in one step.
struct frame_run {
  std::size_t frames = 0;
  std::size_t with_deltas = 0;
  std::size_t checked = 0; ///< So many changes of the report are known to allow a further frame.
  std::optional<replica_id> from; ///< Is set if the frames are heartbeats.
};

class receiver {
public:
  receiver(shard_context& ctx, sender& sending, puller& pulling, peer_lives& peers)
      : ctx_(ctx), sender_(sending), puller_(pulling), lives_(peers) {}

  void on_heartbeat(peer&, const frame&, std::string_view bytes);
  void on_state(peer&, const frame&, std::string_view bytes);
  bool is_merging() const noexcept { return !merging_.empty(); }
  void merge_piece(); ///< of a frame that was set aside

  /// Adds the frame to the run, unless it needs a step of its own. Call it before the merge.
  bool extend_run(frame_run&, const decoded&);
  /// Reduces the report to the net changes, and asks the sender to batch.
  void end_run(const frame_run&, std::string_view link);

private:
  bool may_continue(frame_run&);
  void ask_to_batch(peer&, std::size_t frames);
  bool merge_some(peer&, const frame&, std::size_t bytes, merge_position&);
  void keep_pending(peer&, std::string_view bytes, const merge_position&);
  void merged(peer&, const frame&, const merge_position&); ///< the whole frame
  void audit(peer&, const frame&);                         ///< its sum with that of our copy
  void measure_lag(peer&, const frame&);

  shard_context& ctx_;
  sender& sender_;
  puller& puller_;
  peer_lives& lives_;
  std::deque<std::string> merging_; ///< peers that have a frame set aside
};

} // namespace rollcall::cluster

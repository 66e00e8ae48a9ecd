// The round trips of syncs, both as the requester and as the peer that responds.
#pragma once

#include "cluster/gossip/peer_lives.hpp"
#include "cluster/gossip/puller.hpp"
#include "cluster/gossip/sender.hpp"
#include "cluster/gossip/sync_table.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::cluster {

/// The interval at which open syncs are reviewed, and a failed drain check is repeated.
inline constexpr instant sync_retry{100};

class syncer {
public:
  syncer(shard_context& ctx, sender& sending, puller& pulling, peer_lives& peers)
      : ctx_(ctx), sender_(sending), puller_(pulling), lives_(peers) {}

  void on(const op_sync&);
  /// Returns the number of the new sync.
  std::uint64_t open_sync(const std::vector<std::string>& names, instant timeout);
  /// Returns true if the frame is the response to our request.
  bool hear_sync(peer&, const frame&, const crdt::clock_value* ours);
  void excuse(const std::string& name) { syncs_.excuse(name); }

  // At the end of each step.
  void report_progress();
  /// Expires syncs and repeats requests. Returns false if that was not due.
  bool retry_if_due();
  std::vector<sync_result> take_results() noexcept { return syncs_.take_results(); }

private:
  crdt::clock_value listed_clock(const peer&) const;
  crdt::clock_value shown_clock(const peer&) const;
  void advance_sync(peer&);
  void answer_sync(peer&);

  shard_context& ctx_;
  sender& sender_;
  puller& puller_;
  peer_lives& lives_;
  sync_table syncs_;
};

} // namespace rollcall::cluster

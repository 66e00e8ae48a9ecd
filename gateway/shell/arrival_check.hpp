// Finds out how much a starting gateway knows of its cluster. `start_gate` acts on the result.
//
// Thread-safety: `missing` in any thread, `poll` in one thread at a time.
#pragma once

#include "gateway/load/start_gate.hpp"
#include "rollcall/ready.hpp"

#include <mutex>
#include <string>

namespace rollcall::gateway {

class arrival_check {
public:
  arrival_check(const tracker& t, const cluster_node& node, millis alone_after)
      : tracker_(t), readiness_(t, node, alone_after) {}

  /// Asks the trackers, which blocks for a moment. `gateways`: the tracker of `peer_links`.
  start_stage poll(const tracker& gateways);
  /// Returns what was missing at the last `poll`.
  std::string missing() const;

private:
  /// Updates the stage, and returns what is missing.
  std::string advance(const tracker& gateways);

  const tracker tracker_;
  ready_check readiness_;
  start_stage stage_ = start_stage::alone;
  mutable std::mutex mutex_; ///< guards `missing_`
  std::string missing_ = "the peers have not been asked yet";
};

} // namespace rollcall::gateway

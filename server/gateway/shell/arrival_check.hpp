// Finds out how much a starting gateway knows of its cluster. `request_gate` acts on the result.
//
// Thread-safety: `missing` in any thread, the rest in one thread at a time.
#pragma once

#include "gateway/load/request_gate.hpp"
#include "gateway/shell/options.hpp"
#include "host/host.hpp"

#include <mutex>
#include <string>
#include <vector>

namespace rollcall::gateway {

class arrival_check {
public:
  /// Requires options that outlive this object.
  arrival_check(const tracker& t, const cluster_node& node, const gateway_options& options)
      : tracker_(t),
        cluster_(node),
        readiness_(hosting::make_start_check(t, node, options.alone_after)),
        node_(options.unready.target<node_readiness>()) {}

  /// Asks the trackers, which blocks for a moment. `gateways`: the tracker of `peer_links`.
  start_stage poll(const tracker& gateways);
  /// Returns the names of the peers at the last `poll`, or the addresses of seeds that have none.
  std::vector<std::string> nodes() const;
  /// Returns what was missing at the last `poll`.
  std::string missing() const;

private:
  /// Updates the stage, and returns what is missing.
  std::string advance(const tracker& gateways);

  const tracker tracker_;
  const cluster_node cluster_;
  std::vector<cluster_peer> peers_;
  std::function<hosting::start_progress()> readiness_;
  const node_readiness* node_; ///< null outside the CLI
  start_stage stage_ = start_stage::alone;
  int introductions_ = 0;    ///< the attempts to meet all gateways that have timed out
  mutable std::mutex mutex_; ///< guards `missing_`
  std::string missing_ = "the peers have not been asked yet";
};

} // namespace rollcall::gateway

// Slows down a sender that awaits its broadcasts to the rate at which other nodes deliver them.
//
// A link counts bytes, but a short message to a large room costs its receiver thousands of
// deliveries. So a probe follows each window of deliveries, and the node answers it once it has
// made those. A sender that has filled the next window waits for that answer. The node's other
// input then waits behind two windows, and not behind the whole burst.
//
// A probe that times out only lets the next window pass. A node that seems to hang may be slow, and
// a few seconds without a limit would give it minutes of work.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include "cluster/gossip/arrival_pacer.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace rollcall::cluster {

class delivery_windows {
public:
  static constexpr std::size_t window = arrival_pacer::max_deliveries;

  enum class action : std::uint8_t { nothing, send_probe, wait };

  /// Counts a message that has left for that many actors of a node. After `wait`, the sender
  /// should wait until the node's probe has ended.
  action on_sent(const std::string& node, std::size_t receivers) {
    if (receivers <= arrival_pacer::few_receivers) return action::nothing;
    auto& to = nodes_[node];
    if (to.lacks_tracker) return action::nothing;
    to.deliveries += receivers;
    if (to.deliveries < window) return action::nothing;
    if (std::exchange(to.has_probe, true)) return action::wait;
    to.deliveries = 0;
    return action::send_probe;
  }
  /// Call it when the probe is answered, or has failed.
  void on_probe_ended(const std::string& node) {
    if (const auto found = nodes_.find(node); found != nodes_.end())
      found->second.has_probe = false;
  }
  /// A drain keeps listing the actors of a tracker that has stopped, but nobody answers for it.
  void on_link(const std::string& node, bool lacks_tracker) {
    nodes_[node].lacks_tracker = lacks_tracker;
  }
  void on_link_lost(const std::string& node) { nodes_.erase(node); }

private:
  struct node_state {
    std::size_t deliveries = 0; ///< Since the latest probe.
    bool has_probe = false;
    bool lacks_tracker = false;
  };

  std::map<std::string, node_state> nodes_;
};

} // namespace rollcall::cluster

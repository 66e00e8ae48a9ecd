// Slows down a sender that awaits its broadcasts to the rate at which other nodes deliver them.
//
// A link counts bytes, but a short message to a large room costs its receiver thousands of
// deliveries. So a probe follows each window of deliveries, and the node answers it once it has
// made those. A sender that has filled the next window waits for that answer. The node's other
// input then waits behind two windows, and not behind the whole burst.
//
// A node that hangs must not slow down the receivers on the others. So nobody waits for a node
// whose latest probe has timed out.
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
    to.deliveries += receivers;
    if (to.deliveries < window) return action::nothing;
    if (std::exchange(to.has_probe, true)) return to.is_silent ? action::nothing : action::wait;
    to.deliveries = 0;
    return action::send_probe;
  }
  void on_probe_ended(const std::string& node, bool has_timed_out) {
    const auto found = nodes_.find(node);
    if (found == nodes_.end()) return;
    found->second.has_probe = false;
    found->second.is_silent = has_timed_out;
  }
  void on_link_lost(const std::string& node) { nodes_.erase(node); }

private:
  struct node_state {
    std::size_t deliveries = 0; ///< Since the latest probe.
    bool has_probe = false;
    bool is_silent = false;
  };

  std::map<std::string, node_state> nodes_;
};

} // namespace rollcall::cluster

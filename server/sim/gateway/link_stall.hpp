// One link that delivers nothing for a while, and then everything. Failure detection notices
// nothing.
#pragma once

#include "sim/settings.hpp"

namespace rollcall::sim::gateways {

struct link_stall {
  static constexpr instant max_length{2500};

  int a = -1, b = -1;
  instant drawn{0}; ///< What has happened since then may not have crossed the link by `begins`.
  instant begins{0}, ends{0};

  bool joins(int x, int y) const noexcept { return (x == a && y == b) || (x == b && y == a); }
  /// Returns from when on the other nodes can hear of what happens on that node at that time.
  instant heard_from(int node, instant at) const noexcept {
    return (node == a || node == b) && drawn <= at && at < ends ? ends : at;
  }
};

} // namespace rollcall::sim::gateways

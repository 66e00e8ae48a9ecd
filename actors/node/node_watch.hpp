// Logs what is wrong around a node, but fails no call: freezes of its process, and trackers that
// were started without it by mistake.
//
// Thread-safety: none.
#pragma once

#include "actors/state/node_state.hpp"
#include "base/log_throttle.hpp"
#include "base/peer_contact.hpp"

namespace rollcall::actors {

class node_watch {
public:
  /// It is longer than the tick of the `running_clock`, so it adds little to an idle node's work.
  static constexpr millis interval{1000};

  explicit node_watch(const node_state& node) : node_(node), logged_(node.frozen_before) {}

  /// A freeze that is not logged now counts in the next notice.
  void log_freezes();
  /// Returns the trackers of the actor system that have no node, and have not been logged.
  std::vector<std::shared_ptr<tracker_state>> local_trackers() const;
  /// A tracker may be local on purpose, so this logs only those that a peer runs, too, unless the
  /// cluster has had no tracker at all.
  void log_local_trackers(const std::vector<cluster::peer_contact>&);

private:
  const node_state& node_;
  millis logged_;            ///< The frozen time at the last notice.
  bool had_tracker_ = false; ///< This node or a peer has run one.
  cluster::log_throttle freeze_log_{std::chrono::minutes{1}, 1};
};

} // namespace rollcall::actors

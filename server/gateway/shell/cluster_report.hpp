// The answer of /api/cluster: the nodes as this one sees them, numbers, and what somebody should
// correct.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace rollcall::gateway {

class cluster_report {
public:
  /// Errors: those of `tracker::observe`.
  static expected<std::unique_ptr<cluster_report>> start(tracker, cluster_node);
  ~cluster_report();
  cluster_report(const cluster_report&) = delete;
  cluster_report& operator=(const cluster_report&) = delete;

  /// Returns a JSON object; nothing if the tracker does not answer. Blocks until it does.
  /// `with_peers`: also the addresses of nodes, and why they are refused.
  std::string write(bool with_peers) const;

private:
  cluster_report(tracker t, cluster_node n) : tracker_(std::move(t)), cluster_(std::move(n)) {}
  void take(const tracker_event&);

  tracker tracker_;
  cluster_node cluster_;
  mutable std::mutex mutex_;
  /// By node: why its presences, or a part of them, are not here. A link that is up does not show
  /// it.
  std::map<std::string, std::string> kept_out_;
  subscription events_;
};

} // namespace rollcall::gateway

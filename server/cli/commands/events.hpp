// Writes events of the tracker and the cluster, as event lines and as log lines. A node that is gone
// is one warning, however many events follow from it; one that has left in order is none.
//
// Threads: callbacks run in any thread.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/stats.hpp"
#include "rollcall/tracker.hpp"
#include "cli/output/line_output.hpp"
#include "cli/output/log.hpp"

#include <functional>
#include <mutex>
#include <set>
#include <string>

namespace rollcall::tool {

class events {
public:
  /// `on_fatal(text)`: the node has left the cluster; called at most once.
  events(line_output& out, std::string node, std::size_t shards, tracker from,
         std::function<void(std::string)> on_fatal);

  void on_tracker(const tracker_event&);
  void on_cluster(const cluster_event&);

private:
  void fatal(errc code, const std::string& text);
  /// Returns true if the node said bye: then the tracker has forgotten it already.
  bool has_left(const replica_id&) const;
  /// Returns the level for an event that tells of the loss of a node.
  log_level level_of_loss(const std::string& node);
  void is_back(const std::string& node);
  /// Records whether the node now has a relayed link. Returns whether it had one before.
  bool exchange_relayed(const std::string& node, bool relayed);

  line_output& out_;
  const std::string node_;
  const std::size_t shards_;
  const tracker tracker_;
  std::mutex mutex_;
  std::function<void(std::string)> on_fatal_;
  std::set<std::string> lost_; ///< nodes of whose loss a warning has told
  std::set<std::string> relayed_; ///< The nodes that have a relayed link.
};

} // namespace rollcall::tool

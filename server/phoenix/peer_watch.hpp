// Notices that a rollcall node has failed before the tracker hides its presences. A standby uses
// the remaining time to replace the copies of a failed bridge.
#pragma once

#include "phoenix/timeouts.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace rollcall::phoenix {

/// A `tracker::sync` that does not block.
class background_sync {
public:
  /// Does nothing while a sync is in flight.
  void start(const tracker&, sync_msg = {});
  bool is_in_flight() const noexcept { return reply_.valid(); }
  /// Returns the reply once. A sync that fails has none.
  std::optional<sync_reply> take_reply();

private:
  std::future<expected<sync_reply>> reply_;
};

/// Thread-safety: none.
class peer_watch {
public:
  peer_watch(tracker, const cluster_node&);

  /// Finding a node that is silent on an open link costs traffic, so only a bridge that
  /// `has_partner` looks for such nodes.
  void tick(bool has_partner, instant now);
  bool has_failed(const std::string& node) const { return failed_.contains(node); }
  bool is_isolated() const noexcept { return isolated_; }

private:
  tracker tracker_;
  std::mutex mutex_;
  std::set<std::string> linked_, lost_since_ping_; ///< Guarded by `mutex_`.
  std::map<std::string, instant> last_linked_;
  std::set<std::string> silent_, failed_;
  bool isolated_ = true;
  background_sync ping_;
  instant next_ping_{0};
  scoped_subscription observer_; // Declared last, because its callback uses the other members.
};

} // namespace rollcall::phoenix

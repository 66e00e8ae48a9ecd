// Keeps the broadcasts of a peer from occupying a shard.
//
// A short message can have thousands of receivers. So the inbox gets only a bounded number of
// deliveries from each link at a time, and heartbeats and calls have their turn in between. The
// rest of that link's input waits here in its order, as it would on a slow link.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include "cluster/gossip/inbox.hpp"

#include <functional>
#include <list>
#include <map>
#include <string>
#include <string_view>

namespace rollcall::cluster {

class arrival_pacer {
public:
  /// This many take about as long as a flush window, so a shard that collects stays busy.
  static constexpr std::size_t max_deliveries = 262'144;

  using receiver_count = std::function<std::size_t(std::string_view topic)>;
  /// Returns true if the inbox has undelivered messages of that node.
  using is_undelivered = std::function<bool(const std::string& node)>;

  /// Returns what the inbox may take now, of the new arrivals and of those that wait.
  std::list<arrival> admit(std::list<arrival>, const receiver_count&, const is_undelivered&);
  /// Returns true if `admit` would return more.
  bool can_continue(const is_undelivered&) const;
  /// Returns true if `admit` may be skipped.
  bool empty() const noexcept { return links_.empty(); }

private:
  struct link {
    std::size_t deliveries = 0; ///< They were admitted since the inbox last had none.
    std::list<arrival> waiting;
  };

  static void take(link&, const receiver_count&, std::list<arrival>& admitted);

  std::map<std::string, link> links_;
};

} // namespace rollcall::cluster

// Keeps the broadcasts of its peers from occupying a shard.
//
// A short message can have thousands of receivers. So the inbox gets only a bounded number of
// deliveries at a time, and heartbeats and calls have their turn in between. The rest of the input
// waits here in the order of its arrival, so a user's leave on one node never passes her join on
// another.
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
  /// A message with at most this many receivers costs about as much as its transport.
  static constexpr std::size_t few_receivers = 16;

  using receiver_count = std::function<std::size_t(std::string_view topic)>;

  /// Returns what the inbox may take now, of the arrivals that wait and of the new ones.
  /// `is_delivering`: see `inbox::is_delivering`.
  std::list<arrival> admit(std::list<arrival>, const receiver_count&, bool is_delivering);
  std::list<arrival> admit_all(std::list<arrival>);
  bool empty() const noexcept { return waiting_.empty(); }
  instant waits_since() const noexcept { return empty() ? instant::max() : waiting_.front().at; }

private:
  bool admits_first(const receiver_count&, std::list<arrival>& admitted);

  std::list<arrival> waiting_;
  std::map<std::string, std::size_t> senders_; ///< Those of `waiting_`, with their counts.
  std::size_t deliveries_ = 0;                 ///< Of the current turn.
};

} // namespace rollcall::cluster

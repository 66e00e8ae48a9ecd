// The presences of the rollcall tracker for Phoenix: follows a subscription to all topics, and
// passes changes to the bridge.
#pragma once

#include "phoenix/bridge.hpp"
#include "rollcall/presence.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace rollcall::phoenix {

class outgoing_list {
public:
  /// `to`: the topics that Phoenix gets. `on_join`: called for a presence that is new.
  outgoing_list(bridge&, std::set<std::string> atom_keys, topic_filter to,
                std::function<void(const presence&)> on_join);

  /// Handles the state of a shard: the first message of a subscription, and after it was slow.
  void take_state(std::uint32_t shard, const std::vector<presence>& all);
  void take_diff(std::uint32_t shard, const diff&);
  /// Returns the number of shards whose state was taken.
  std::size_t shards() const noexcept { return shards_.size(); }
  /// Returns the number of values without a counterpart in Erlang, which became text.
  std::uint64_t printed() const noexcept { return printed_; }

private:
  bool stays_here(const presence&) const;
  using list = std::map<std::string, ref>; ///< by id
  void put(list&, std::string id, const presence&);

  bridge& to_;
  std::set<std::string> atom_keys_;
  topic_filter filter_;
  std::function<void(const presence&)> on_join_;
  std::map<std::uint32_t, list> shards_;
  std::uint64_t printed_ = 0;
};

} // namespace rollcall::phoenix

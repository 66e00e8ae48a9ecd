// The drains of other nodes that a shard knows of, and whether it has seen their takeovers.
#pragma once

#include "cluster/wire/frame.hpp"
#include "crdt/slice.hpp"
#include "crdt/store.hpp"

#include <algorithm>
#include <map>

namespace rollcall::cluster {

/// A node counts as starting for this long after its first frame. That is more than the readiness
/// check waits for a link or a stalled peer.
inline constexpr instant starting_period{60'000};

class drain_table {
public:
  /// We know which presences of the slice have moved, or will not ask for them again.
  void settle(const replica_id& id, instant now) { add(id, {now, true}); }
  /// The drain began before we had the slice.
  void note_unsettled(const replica_id& id, instant now) {
    if (!drains_.contains(id)) add(id, {now, false});
  }
  bool is_settled(const replica_id& id) const {
    const auto i = drains_.find(id);
    return i != drains_.end() && i->second.is_settled;
  }

  /// Returns the slices that a starting peer should request.
  clock_list offers(const crdt::store& state, instant now) const {
    clock_list result;
    for (const auto& [id, drain] : drains_) {
      if (result.size() == format::max_leaving) break;
      if (!drain.is_settled && now - drain.since < time_to_settle) continue;
      const auto* copy = state.any_copy(id);
      if (copy != nullptr && copy->shown && !copy->living.empty())
        result.emplace_back(id, copy->prefix);
    }
    return result;
  }

  void forget_expired(const crdt::store& state, instant now) {
    std::erase_if(drains_, [&](const auto& drain) {
      return now - drain.second.since > starting_period && !state.leaving(drain.first);
    });
  }

private:
  /// If no peer has told us of takeovers by then, our own view is probably the best one.
  static constexpr instant time_to_settle{1000};
  /// Leaves room for drains that have just expired.
  static constexpr std::size_t max_drains = 4 * format::max_leaving;

  struct entry {
    instant since{0};
    bool is_settled = false;
  };

  void add(const replica_id& id, entry drain) {
    const auto is_older = [](auto& a, auto& b) { return a.second.since < b.second.since; };
    if (drains_.size() == max_drains)
      drains_.erase(std::min_element(drains_.begin(), drains_.end(), is_older));
    drains_[id] = drain;
  }

  std::map<replica_id, entry> drains_;
};

} // namespace rollcall::cluster

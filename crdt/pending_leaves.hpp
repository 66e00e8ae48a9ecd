// The presences of a copy that have left at their owner, but whose leaves are not reported yet.
//
// Such a presence stays in the copy. cluster/gossip/delayed_leaves.hpp has the states of its leave.
//
// Complexity: O(1) for each held leave, and O(log n) for each deferred one.
// Thread-safety: writer only.
#pragma once

#include "base/instant.hpp"
#include "crdt/delta.hpp"

#include <list>
#include <set>
#include <unordered_map>
#include <utility>

namespace rollcall::crdt {

std::uint64_t hash_of_key(const identity&) noexcept;

class pending_leaves {
public:
  struct leave {
    leave_reason why = leave_reason::untracked;
    clock_value after = 0; ///< The leave has a higher clock.
    std::uint64_t key = 0; ///< See `hash_of_key`.
  };
  struct held_leave {
    dot what = 0;
    clock_value prefix = 0; ///< That of the copy before the leave arrived.
    cluster::instant since{0};
  };

  bool empty() const noexcept { return all_.empty(); }
  std::size_t size() const noexcept { return all_.size(); }
  bool contains(dot d) const { return !empty() && all_.contains(d); }
  const leave& at(dot d) const { return all_.at(d); }
  std::vector<dot> all() const;

  /// Call `hold`, `defer` or `erase` next.
  void add(dot, const leave&);
  void hold(const held_leave&);
  void defer(dot);
  /// Takes the time limit from the held leaves of updates. Complexity: O(n) after a `hold`.
  void keep_updated();
  /// Returns the leave as it is reported without a successor. Other dots count as untracked.
  leave erase(dot);

  /// These two ignore the leaves of updates, which only the join of their own presence releases.
  std::vector<dot> of_key(std::uint64_t key) const;
  void forget_key(std::uint64_t key) { by_key_.erase(key); }

  const held_leave* first_held() const { return held_.empty() ? nullptr : &held_.front(); }
  /// Returns the `after` and the dot of each deferred leave.
  const std::set<std::pair<clock_value, dot>>& deferred() const noexcept { return deferred_; }
  /// Returns the leaves that were deferred since the last call.
  std::vector<dot> take_listed() noexcept { return std::exchange(listed_, {}); }
  bool has_listed() const noexcept { return !listed_.empty(); }

  /// All held, or all deferred, leaves have a higher clock.
  clock_value held_after() const { return held_.empty() ? no_clock : held_.front().prefix; }
  clock_value deferred_after() const {
    return deferred_.empty() ? no_clock : deferred_.begin()->first;
  }

private:
  std::unordered_map<dot, leave> all_;
  std::set<std::pair<clock_value, dot>> deferred_;
  // The following ones may still have dots that were erased.
  std::unordered_map<std::uint64_t, std::vector<dot>> by_key_; ///< The last dot of each is pending.
  std::list<held_leave> held_;                                 ///< Its first dot is pending.
  std::vector<dot> listed_;
  bool has_new_held_ = false; ///< That is, since `keep_updated`.
};

} // namespace rollcall::crdt

// The actions of several frames, with one report for each node.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/gossip/gossip.hpp"

#include <map>
#include <set>
#include <unordered_map>
#include <unordered_set>

namespace rollcall::cluster {

class frame_batch {
public:
  bool empty() const noexcept { return sum_.table == nullptr; }
  std::size_t size() const noexcept { return changes_ + sum_.deferred_leaves; }
  bool has_events() const noexcept { return !sum_.events.empty(); }

  /// Returns false if the step has postponed its frame.
  bool add(actions);
  /// Selects the presences whose key joins in this batch. Their leaves must follow all its reports.
  crdt::presence_filter has_join_of_key();
  /// Empties the batch.
  actions take();

private:
  using identity = std::tuple<crdt::slice_no, std::string_view, std::string_view, std::uint64_t>;

  void add(const report&);
  identity identity_of(crdt::handle) const;

  actions sum_;
  std::size_t changes_ = 0;
  std::map<std::string, std::size_t> by_node_;
  std::unordered_map<crdt::handle, std::pair<std::size_t, std::size_t>> places_;
  std::set<ref> taken_over_; ///< Their leaves are in the reports of the nodes that took them.
  std::vector<crdt::handle> unindexed_joins_; ///< A batch without leaves never needs their keys.
  std::unordered_set<std::uint64_t> joined_keys_;
  /// The first leave of each that has cancelled a join, and was no update. If Ada untracks, returns
  /// and exits, her first presence has not left by that exit.
  std::map<identity, leave_reason> cancelled_;
};

} // namespace rollcall::cluster

// Makes a `diff` from the reports of a step.
//
// Pure: no CAF, no clock.
#pragma once

#include "cluster/gossip/gossip.hpp"
#include "crdt/store.hpp"
#include "crdt/table/presence_table.hpp"
#include "rollcall/presence.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// A diff has one entry for each topic, in order of topic; joins and leaves in order of key,
/// then ref. It consists of copies and is independent of the table.
///
/// Reuses the buffers of the last diff, so that a diff of one presence allocates almost
/// nothing.
class diff_builder {
public:
  /// The result is valid until the next call. `known`: a meta that one of the joins may
  /// have; it is then shared and not copied. `first` and `last` are false.
  const diff& build(const crdt::presence_table&, const crdt::changes&, const meta* known);
  /// Returns the diff built last, for changes.
  diff& last() noexcept { return diff_; }
  /// Returns the diff built last; the builder gives up its buffers.
  std::shared_ptr<const diff> take() { return std::make_shared<const diff>(std::move(diff_)); }

private:
  struct entry {
    presence_view view;
    std::string_view topic, key; ///< of `view`, for the sort
    bool join = false;
    leave_reason why = leave_reason::untracked;
  };
  static bool before(const entry&, const entry&);

  std::vector<entry> entries_;
  diff diff_;
};

// -- first and last -----------------------------------------------------------------
//
// Computes `join::first` and `leave::last`.
//
// The table has all changes of a step, while a step may be reported in several diffs. This class
// gets the changes of all diffs first, and subtracts those that are not reported yet, so the counts
// between two diffs need not be stored.
//
//     counts.expect(table, changes);      // for each diff of the step
//     counts.passed(table, changes);      // for the diff to be reported now
//     counts.fill_in(table, diff);
//
// Complexity: two searches in the topic for each key of a diff.
// Thread-safety: none; the writer's thread.

class first_and_last {
public:
  void expect(const crdt::presence_table&, const crdt::changes&);
  void passed(const crdt::presence_table&, const crdt::changes&);
  void fill_in(const crdt::presence_table&, diff&) const;
  /// All expected changes have passed.
  void clear() noexcept { coming_.clear(); }

private:
  void add(const crdt::presence_table&, const crdt::changes&, std::int64_t sign);

  std::unordered_map<std::string, std::int64_t> coming_; ///< joins less leaves, by topic and key
};

// -- two lives of a node ------------------------------------------------------------
//
// Combines the reports of one step, so that each node gives one diff.
//
// Pure: no CAF, no clock.

/// If a life of a node takes the place of another one, a step reports both. Returns one
/// report for each node, in order of the first report of the node, with all changes in
/// order: the leaves of the old life and the joins of the new one become one diff.
std::vector<cluster::report> reports_by_node(std::vector<cluster::report>);

} // namespace rollcall::actors

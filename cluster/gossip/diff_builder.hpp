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
  friend class first_and_last;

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
//     counts.expect(changes);             // for each diff of the step
//     counts.passed(changes);             // for the diff to be reported now
//     counts.fill_in(table, builder);
//
// Complexity: a search in the topic for each key of a diff. An update needs none, nor does a key
// with one presence if the step has no leave.
// Thread-safety: none; the writer's thread.

class first_and_last {
public:
  /// Requires that `fill_in` has not been called.
  void expect(const crdt::changes&);
  /// Requires the expected changes in their order. They may be divided differently.
  void passed(const crdt::changes& x) noexcept { passed_ += x.size(); }
  /// Completes the diff that was built last.
  void fill_in(const crdt::presence_table&, diff_builder&);

private:
  using place = std::pair<std::string_view, std::string_view>; ///< The key, and the topic.
  struct key_count {
    place where;
    std::int64_t coming = 0; ///< Its joins less its leaves that have not passed.
  };

  bool needs_count(const crdt::presence_table& table, const presence_view& x) const noexcept {
    return has_leaves_ || !table.was_always_alone(x);
  }
  key_count& slot_of(const place&);
  std::int64_t coming(const crdt::presence_table&, const place&);

  crdt::changes expected_;
  std::size_t passed_ = 0;
  bool has_leaves_ = false;
  /// A hash table with linear probing, which is filled when a key first needs a count.
  std::vector<key_count> slots_;
  std::vector<key_count*> counted_; ///< The slots of the last expected changes, in reverse order.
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

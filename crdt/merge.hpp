// Merges a delta into a copy of another replica's slice.
//
// A range (a, b] says all that happened in it:
//   1. every presence here dies that is in (a, b] and not in its adds, or is in
//      `dead`;
//   2. every add whose dot is not known is born;
//   3. (a, b] and the dead become known. (A dot that is dead before its birth was
//      received may count as known: its birth is not needed any more.)
//
// A part (x, y] says which of its dots live, for a copy whose prefix is a. It is
// applied only if our prefix is at least a, and only as the first of its answer or
// right after the part applied last: this order makes the prefix that it claims
// true.
//   1. every presence here dies that is in (x, y] and not named;
//   2. every add whose dot is not known is born;
//   3. everything up to y is known.
//
// In both, a (topic, key, actor) lives at most once in a slice. Its leave may be
// missing when its next join arrives: then the newer dot ends the older, a
// leave and a join in one diff. The older one may also arrive last, in a delta that
// was cut before its end: it is dead, and is not born beside the newer one.
//
// All look-ups come before all changes, so a delta that would break a bound has no
// effect: half a delta would not be sound.
//
// A part by which very many presences die is merged in pieces, each up to some dot,
// so that no step is long. Each piece is as good as a part that ends there.
//
// When the audit finds a copy wrong (slice.hpp), the copy forgets which clocks it knows and keeps
// what it shows. Then each presence that the owner names is confirmed or corrected, and every other
// one dies.
//
// A copy that is at a limit may hold presences past its gap that have died since. They would keep
// out the delta that closes the gap, forever. So the highest ones are dropped when the owner sends
// presences next to the prefix. Their clocks are then unknown, and those that still live come back
// with the rest of the answer.
//
// Complexity: O(adds + dead) for a range, since each dot of this slice in (a, b] either is an add
// or dies. O(named dots) for a part, since long runs of numbers are skipped. `steps` counts this
// work.
#pragma once

#include "crdt/slice.hpp"
#include "crdt/store.hpp"
#include "rollcall/options.hpp"

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::crdt {

class view;

class merger {
public:
  merger(presence_table& table, view& showing, const limits& lim)
      : table_(table), showing_(showing), limits_(lim) {}

  /// store::merge, for the copy that the delta is about.
  store::merged merge(remote_slice&, const delta&, std::size_t most, clock_value& done,
                      changes& out, leave_timing = {});
  bool has_rejoin(const remote_slice&, const range&, const topic_filter&);
  void release_held(remote_slice&, cluster::instant up_to, bool defers, changes& out);
  void release_deferred(remote_slice&, clock_value before, const presence_filter&, changes& out);
  /// The number of dots, births and intervals that all merges so far have visited or moved,
  /// without presences that died, which were counted when they joined.
  std::uint64_t steps() const noexcept { return steps_; }

private:
  using presences = std::vector<std::pair<dot, handle>>;

  /// Returns true if it was applied. `as_of`: the owner's clock when the delta was cut.
  bool merge(remote_slice&, const range&, clock_value as_of, leave_timing, changes& out);
  /// Merges a part until `most` presences have died. It is merged up to `done`; if that is
  /// below its end, the next call continues there.
  bool merge(remote_slice&, const part&, clock_value as_of, std::size_t most, clock_value& done,
             leave_timing, changes& out);
  /// Returns the number of those that the range names.
  std::size_t find_gone(const remote_slice&, const range&);
  void find_born(const remote_slice&, const std::vector<birth>& adds, clock_value x, clock_value y);
  void find_updated(const remote_slice&);
  limit limit_for(const remote_slice&) const noexcept;
  void check_limits(remote_slice&, clock_value x, clock_value y, clock_value as_of, changes& out);
  void apply(remote_slice&, changes& out);
  /// `taken`: it updates a presence that was taken over.
  void begin(remote_slice&, const birth&, bool taken, changes& out);

  // merge_leaves.cpp
  void apply_in_time(remote_slice&, clock_value after, const leave_timing&, changes& out);
  presences set_leaves_aside(remote_slice&, clock_value after, const leave_timing&);
  bool key_stays(const remote_slice&, const identity&) const;
  void release(remote_slice&, std::vector<dot>, changes& out);

  presence_table& table_;
  view& showing_;
  const limits& limits_;
  // Effects of the current delta; kept between calls to reuse their memory.
  std::size_t ended_ = 0;          ///< The size of `gone_` before any leave was set aside.
  std::vector<dot> made_room_;     ///< The pending leaves that this delta has released, ascending.
  presences gone_;                 ///< ascending
  std::vector<leave_reason> why_;  ///< for the first ones of `gone_`; the rest is untracked
  std::vector<const birth*> born_; ///< ascending
  std::vector<std::pair<const birth*, bool>> twins_; ///< true if the other one was taken over
  std::vector<handle> left_out_;
  limit limit_ = limit::none; ///< the one that the delta exceeds
  std::uint64_t steps_ = 0;
};

} // namespace rollcall::crdt

// What readers see of the slices: `view` decides it for keys that move from one slice to another,
// `sweeper` hides, shows and drops whole slices.
//
// Thread-safety: writer only.
#pragma once

#include "crdt/slice.hpp"

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace rollcall::crdt {

struct change; // store.hpp
using changes = std::vector<change>;

// -- keys that move -----------------------------------------------------------
//
// Decides what readers see while a key moves from one slice to another.
//
// A slice is *leaving* from the moment when its owner announces a drain, its link is lost,
// or its owner has started again, until its lease ends or its link is back. While it is
// leaving:
//
//   - a join of another slice takes over one presence of the same topic and key
//     that a leaving slice shows: that one is hidden, and both are reported
//     together, as a leave (`moved`) and a join. So the key is at no moment absent;
//   - one join takes over one presence. An update takes over none, nor does a
//     presence that joined before the slice began to leave;
//   - a presence that is restored in a new incarnation takes over its former self, so that it is
//     not shown twice. If that one has moved in a drain, the restored presence is hidden, too;
//   - a claim does not take over a claim that beats it, since it is going to leave;
//   - an update of a presence that was taken over is not shown either.
// If the slice stays after all, the presences that were taken over are shown again. When its lease
// ends, its remaining presences leave.
//
// This rule changes only what is shown, and never a slice. So nodes that see the same
// joins in another order still hold the same slices, and show the same once no slice is
// leaving.
//
// A node that starts during a drain cannot tell which joins came after the drain began. So it
// copies the takeovers of a peer, and then applies the joins that this peer had not merged yet.
//
// Cost: nothing while no slice is leaving; else O(log n) for each slice that shows the key.

class view {
public:
  explicit view(presence_table& table) : table_(table) {}

  /// Idempotent. The slice must `end` before it is destroyed.
  void begin_leaving(slice&);
  void end_leaving(slice&);
  bool any_leaving() const noexcept { return !leaving_.empty() || is_recording(); }

  /// Returns true if a birth in that slice is a join that may take over: some slice is leaving, and
  /// this slice does not hold its identity. Call it before the insertion.
  bool may_take_over(const slice& of, const birth&) const;
  /// Hides the presence that a join of that slice takes over, if there is one, and reports its
  /// leave.
  void take_over(const slice& joined, const birth&, changes& out);
  bool would_take_over(const slice& joined, const birth& b) const {
    return find_former(joined, b).what != 0;
  }

  struct former_presence {
    slice* of = nullptr;
    handle what = 0;
  };
  /// Returns what a birth continues in an earlier incarnation, preferably a visible presence.
  former_presence former_self(const slice& joined, const birth&) const;
  /// A slice that is being dropped may still show former selves.
  void begin_dropping(slice& s) { dropping_.push_back(&s); }
  void end_dropping(slice& s) { std::erase(dropping_, &s); }

  /// Starts an empty record of joins, or discards it. A record that is full is discarded, too.
  void record_joins(bool on);
  bool is_recording() const noexcept { return joins_.has_value(); }
  /// Shows these presences of a leaving slice, but hides those in `moved` and those that a recorded
  /// join after the clocks in `merged` takes over.
  void copy_takeovers(remote_slice&, std::span<const birth>, std::span<const dot> moved,
                      const std::map<replica_id, clock_value>& merged, changes& out);

private:
  struct recorded_join {
    replica_id whose;
    dot at = 0;
    slice_no took_from = 0;
    dot took = 0; ///< The presence that it has taken over; 0 if none.
  };
  former_presence find_former(const slice& joined, const birth&) const;
  bool yields_to_other_life(const slice& of, handle, changes& out);
  bool use_recorded_join(const slice& of, const birth&, dot first_of_piece,
                         const std::map<replica_id, clock_value>& merged);

  presence_table& table_;
  std::vector<slice*> leaving_; ///< by number in the table
  std::vector<slice*> dropping_;
  /// By the hash of topic and key. The joins of a key are in their order of arrival.
  std::optional<std::unordered_map<std::uint64_t, std::vector<recorded_join>>> joins_;
  std::size_t recorded_ = 0;
};

// -- slices that are hidden, shown or dropped ---------------------------------
//
// Hides, shows and drops whole slices in short pieces.
//
// A replica that goes down may have a million presences. Reporting them at once
// would block the shard for as long, so `set_visible` and `drop` only mark the slice,
// and the work is done in pieces:
//
//   hide, show  A cursor walks the dots. Each presence whose visibility differs
//       from that of the slice changes it, which is a leave or a join. Births that
//       are merged meanwhile already have the visibility of the slice. If that is
//       switched back before the end, the cursor starts again.
//   drop        The slice is no longer held, so nothing is merged into it; its
//       presences are removed from the highest dot down.
//
// Invariant: after every piece, what readers see equals the sum of what was
// reported. Slices take turns, one piece each.

class sweeper {
public:
  sweeper(presence_table& table, view& showing) : table_(table), showing_(showing) {}

  /// Call it after `shown` of that slice has changed.
  void turn(remote_slice&);
  void give_up(std::unique_ptr<remote_slice>);

  bool idle() const noexcept { return jobs_.empty(); }
  bool giving_up(const replica_id&) const;
  std::size_t given_up() const; ///< slices not yet gone

  /// Visits at most `max` presences, and at least one. See store::sweep.
  bool step(std::size_t max, replica_id& whose, changes& out);

private:
  struct job {
    remote_slice* what = nullptr;
    std::unique_ptr<remote_slice> owned; ///< if it is dropped
    dot cursor = 0;                      ///< else: done up to here
  };
  bool work(job&, std::size_t& budget, changes& out); ///< returns true when finished
  void carry_out();

  presence_table& table_;
  view& showing_;
  std::deque<job> jobs_;
};

} // namespace rollcall::crdt

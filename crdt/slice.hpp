// A slice: the joins and leaves of one replica, which alone writes them.
//
// Its owner has an `own_slice`, all others have copies, a `remote_slice`. Both have the live
// presences (by dot). A copy also has the known clocks: every clock up to `prefix`, and the
// intervals of `beyond` past a gap. A clock that is known and has no live presence is dead at its
// owner for good, since clocks are given out once.
//
// Thread-safety: writer only.
#pragma once

#include "crdt/delta.hpp"
#include "crdt/dot_index.hpp"
#include "crdt/interval_set.hpp"
#include "crdt/pending_leaves.hpp"
#include "crdt/table/presence_table.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

namespace rollcall::crdt {

// -- the audit ----------------------------------------------------------------
//
// A sum of hashes over the live presences of a slice.
//
// Copies with equal clocks must have equal state. To check that, the owner announces its sum beside
// its clock, and a copy at that clock compares its own. So a bug, bad memory or an incompatible
// version shows within one tick.
//
// Addition modulo 2^64 commutes and has inverses, so a join adds and a leave subtracts in O(1).
// Such a sum does not notice a presence whose bytes change in memory. So `store::scrub` computes
// the sums again, some presences at a time.
//
// The audit finds errors. It does not protect against a malicious node.

/// Over dot, topic, key, actor, meta and refs. The same on every node. It omits the rank.
std::uint64_t audit_hash(const birth&) noexcept;

// -- slices -------------------------------------------------------------------

/// Members that the owner's slice and a copy share.
struct slice {
  replica_id id;
  slice_no no = 0;  ///< in the table of presences
  dot_index living; ///< dot -> presence
  claim_rank highest_rank = 0; ///< It includes the claims that have left.
  // view.hpp
  bool leaving = false;
  bool has_taken = false; ///< may hold presences that were taken over
  /// A peer has told us what the joins up to these clocks took over, so they take over nothing more.
  /// Each entry holds for the dots above its key.
  std::map<dot, std::map<replica_id, clock_value>> counted_joins;
  /// Sum of audit_hash over `living`: the audit.
  std::uint64_t sum = 0;
  /// The same, computed again from memory for the dots up to `cursor`.
  struct {
    dot cursor = 0;
    std::uint64_t sum = 0;
  } scrub;

  /// Call these when a presence joins `living`, and when it leaves.
  void counted_in(const birth& b) noexcept {
    counted(b.dot, audit_hash(b));
    highest_rank = std::max(highest_rank, b.rank);
  }
  void counted_out(const birth& b) noexcept { counted(b.dot, 0 - audit_hash(b)); }

private:
  void counted(dot d, std::uint64_t h) noexcept {
    sum += h;
    if (d <= scrub.cursor) scrub.sum += h;
  }
};

/// A copy of another replica's slice. See merge.hpp for how it changes.
struct remote_slice : slice {
  clock_value prefix = 0; ///< everything the owner did up to here is known
  interval_set beyond;    ///< further clocks known; begins past prefix + 1
  clock_value as_of = 0;  ///< leaves up to this clock may be applied already: see delta
  /// Position in the answer whose parts are being merged.
  struct {
    answer_id answer;
    clock_value y = 0;
  } progress;
  /// The last dot that was alive at the last `forget`. Presences up to here may live here although
  /// the owner has not confirmed them since. 0: none.
  dot doubtful = 0;
  /// Until the prefix reaches this clock, no delta that was cut earlier is merged: it could bring
  /// back a presence that a doubtful one has replaced.
  clock_value told_anew_at = 0;
  std::uint64_t forgotten = 0; ///< number of calls of `forget`
  /// The intended visibility. During a sweep some presences still have the opposite one; new births
  /// get this one.
  bool shown = true;
  /// Only new births are shown: a sweep leaves hidden presences hidden. Implies `shown`.
  bool only_new = false;
  /// While the slice is leaving: all its presences up to this dot were taken over.
  dot taken_up_to = 0;
  /// The reason of leaves while the slice is hidden or dropped.
  leave_reason why_hidden = leave_reason::node_down;
  bool is_swept = false;    ///< A sweep is still showing or hiding its presences.
  clock_value whole_at = 0; ///< The prefix at which it was last whole.
  pending_leaves pending;

  /// A whole copy has the state of one moment of its owner. Any other copy is catching up: it may
  /// have a leave, and lack the join that replaces it.
  bool is_whole() const noexcept { return as_of <= prefix; }
  /// Returns true if some presences of the owner may be shown only later.
  bool holds_leaves(bool whole) const noexcept { return shown && (!whole || only_new || is_swept); }

  bool knows(clock_value c) const noexcept { return c <= prefix || beyond.contains(c); }
  /// True if it shows just what lived at that clock of its owner. A copy that was pulled may
  /// lack what died since, until it hears of that.
  bool is_exact(clock_value c) const noexcept {
    return prefix == c && beyond.empty() && as_of <= c;
  }

  /// Marks (a, b] as known.
  void learn(clock_value a, clock_value b);
  /// Marks these clocks as known, as far as they are past the prefix. Requires ascending order.
  void learn_dead(const std::vector<dot>&);
  /// The highest clock that is known.
  clock_value highest() const noexcept { return std::max(prefix, beyond.last()); }
  /// Forgets which clocks are known. Live presences stay shown until an answer of the owner, cut at
  /// `told_at` or later, confirms or ends them.
  void forget(clock_value told_at);
  /// Returns true if the owner has not confirmed this live dot since `forget`.
  bool doubted(dot d) const noexcept { return d <= doubtful && !knows(d); }

  /// Returns the number of intervals past the prefix if that range were known.
  std::size_t intervals_after(const range&) const;
};

// -- the removal log ----------------------------------------------------------
//
// The last leaves of the own slice, with their clocks.
//
// With it the owner finds in O(changes) which presences died after a peer's clock. The log is
// bounded: when it is full, the oldest entry is evicted, and `floor` is the clock from which on the
// log is complete.

class removal_log {
public:
  struct entry {
    clock_value at; ///< the clock of the leave
    dot what;       ///< the presence that left
    leave_reason why;

    /// The join of the update has the clock at + 1; both always come in one delta.
    bool of_update() const noexcept { return why == leave_reason::updated; }
  };
  using const_iterator = std::deque<entry>::const_iterator;

  explicit removal_log(std::size_t max) : max_(max) {}

  void push(const entry&);

  /// Invariant: every leave after this clock is in the log.
  clock_value floor() const noexcept { return floor_; }
  bool reaches_back_to(clock_value a) const noexcept { return a >= floor_; }
  /// Returns the position of the first leave after the clock a. O(log n).
  const_iterator after(clock_value a) const;
  const_iterator end() const noexcept { return entries_.end(); }

  std::size_t size() const noexcept { return entries_.size(); }
  void clear() noexcept {
    entries_.clear();
    floor_ = 0;
  }

private:
  std::size_t max_;
  clock_value floor_ = 0;
  std::deque<entry> entries_;
};

// -- the slice of the owner ---------------------------------------------------
//
// A join and a leave take the next clock each. An update is both: its leave takes n, its join
// n + 1, and no delta ever ends between the two. `store` changes the slice.

struct own_slice : slice {
  explicit own_slice(std::size_t max_log) : log(max_log) {}

  clock_value clock = 0;
  removal_log log;
};

// -- deltas for others --------------------------------------------------------
//
// Cuts deltas out of a slice, piece by piece, for a copy with a given clock.
//
// An answer is a cursor and its end b, fixed when it begins. Each piece is cut
// from the slice as it is at that moment, which may be long after the previous
// one. This is as good as cutting all pieces at one moment:
//
//   complete  Each presence that a piece names was alive when the piece was cut,
//       and its dot is <= b. The clock of the source was b or more by then. So the
//       presence also lived at the owner's clock b, and at every smaller clock
//       since its birth: the receiver may claim any prefix <= b.
//   sound  A presence that lived at b and is missing from its piece died in
//       between. So it is dead at its owner, and "known and not held" is true.
//
// Presences that died after b are part of the delta that follows b.
//
// Ranges end after any clock but the leave of an update, so that the two clocks
// of an update always come in one delta.

/// Limits of a piece. One presence always fits.
struct piece_size {
  std::size_t presences;
  std::size_t bytes;
};

/// A dot that is named by number costs sender and receiver a fraction of a birth:
/// 16 of them count as one presence.
constexpr std::size_t numbers_per_birth = 16;

/// Returns all changes in (a, e], for the largest e in (a, b] that fits. Requires that the log
/// reaches back to a. O(changes).
range cut_range(const own_slice&, const presence_table&, clock_value a, clock_value b, piece_size);

/// Returns the presences that live in (x, y], for the largest y in (x, b] that fits, for a copy
/// whose prefix is a. Requires that the slice is known up to b. O(live presences).
part cut_part(const slice&, const presence_table&, clock_value x, clock_value b, clock_value a,
              piece_size);

} // namespace rollcall::crdt

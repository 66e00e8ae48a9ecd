// The replicated state of one shard: one slice per replica, each with a single
// writer, and the merge.
//
// Every presence is added, updated and removed by its own replica only. So the
// state is not a general OR-Set (Bieniusa et al., "An optimized conflict-free
// replicated set", 2012), whose concurrent writers must be reconciled: it is
// one slice per replica, a delta-state CRDT (Almeida, Shoker, Baquero, "Delta
// state replicated data types", 2018) in which merging never meets a write
// conflict.
//
// Invariants of every copy of a slice:
//   sound     what a copy knows and does not hold alive is dead at its owner;
//   complete  what lives at or below a copy's prefix c was alive at the
//             owner's clock c, unless its leave is pending.
// Hence equal clocks mean equal state, whatever was lost, duplicated or late.
//
// Complexity: a range costs O(adds + dead), a part O(what it names): the dead are
// found by their dots, never by a walk over the table.
//
// Thread-safety: one writer. Readers use `table()`.
#pragma once

#include "base/instant.hpp"
#include "crdt/delta.hpp"
#include "crdt/limit.hpp"
#include "crdt/table/presence_table.hpp"
#include "rollcall/options.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::crdt {

struct slice; // slice.hpp
struct remote_slice;

/// A presence that became visible or ceased to be, and why. The handle stays readable
/// (`table().view`) until the second `publish` from now, so that a step is published
/// first and reported then.
struct change {
  handle what = 0;
  bool join = false;
  leave_reason why = leave_reason::untracked; ///< of a leave
  /// False if the change is not reported, because another presence took its place (view.hpp). Own
  /// slice only.
  bool seen = true;
  friend bool operator==(const change&, const change&) = default;
};
using changes = std::vector<change>;

using topic_filter = std::function<bool(std::string_view)>;
using presence_filter = std::function<bool(handle)>;

/// Says which leaves of a delta may wait (pending_leaves.hpp). None waits if its room is needed.
struct leave_timing {
  std::optional<cluster::instant> holds_since{}; ///< The time now; without it, no leave is held.
  bool defers = false;
  bool joins_early = false; ///< A join does not release the leaves of its key.
  presence_filter only{};   ///< If it is set, no other leave is deferred.

  bool is_deferred(handle h) const { return defers && (!only || only(h)); }
};

/// Cursor of an answer to a pull, which is cut piece by piece so that no step is
/// long. See store::begin_answer.
struct extraction {
  incarnation life;       ///< of the owner: a rebirth ends it
  clock_value a = 0;      ///< the prefix of the receiver
  clock_value b = 0;      ///< where the answer ends
  clock_value cursor = 0; ///< done up to here: a dot for parts, a clock for ranges
  bool by_log = false;    ///< ranges from the removal log; else parts
};

class store {
public:
  store(replica_id self, const limits&);
  ~store();
  store(store&&) noexcept;
  store& operator=(store&&) noexcept;

  // -- the own slice -------------------------------------------------------
  const replica_id& self() const noexcept;
  clock_value clock() const noexcept; ///< of the own slice
  bool has_claimed() const noexcept;  ///< The own slice has or has had a claim.
  /// Each of these takes the next clock(s), and appends its changes to `out`.
  /// errc: already_tracked, nopresence, limit_reached (nothing changed).
  /// A presence of an earlier life keeps the ref (and prev_ref) of its birth; the dot is set here.
  errc track(const birth&, changes& out);
  errc track(std::string_view topic, std::string_view key, std::uint64_t actor,
             std::string_view meta, changes& out) {
    return track({0, topic, key, actor, meta}, out);
  }
  /// Returns the limit that refuses to track or update that presence, if any.
  limit limit_for(const birth&) const;
  /// Tracks these keys, from `done` on, as if one by one. All else is that of the birth. Stops at
  /// the first key that is refused; `done` counts those before it.
  errc track_many(birth, std::span<const std::string> keys, std::size_t& done, changes& out);
  /// A claim keeps its rank, unless `new_rank` is set.
  errc update(std::string_view topic, std::string_view key, std::uint64_t actor,
              std::string_view meta, changes& out, claim_rank new_rank = 0);
  errc untrack(std::string_view topic, std::string_view key, std::uint64_t actor, changes& out,
               leave_reason = leave_reason::untracked);
  /// Untracks at most `max` presences of these actors. Returns true when none are left.
  bool untrack_all(std::span<const std::uint64_t> actors, std::size_t max, changes& out,
                   leave_reason = leave_reason::untracked);
  bool untrack_all(std::uint64_t actor, std::size_t max, changes& out,
                   leave_reason why = leave_reason::untracked) {
    return untrack_all({&actor, 1}, max, out, why);
  }
  /// Untracks at most `max` presences of the own slice, the oldest first. Appends their actors to
  /// `actors`, in order, each once.
  void untrack_any(std::size_t max, leave_reason, changes& out, std::vector<std::uint64_t>& actors);
  /// Begins a new life: the own slice starts empty under `next`, and its presences join again with
  /// their refs. `leaves` are those of the old life.
  void rebirth(replica_id next, changes& leaves, changes& joins);

  // -- slices of others ----------------------------------------------------
  bool holds(const replica_id&) const;
  std::size_t slices_held() const noexcept; ///< of others
  bool full() const;                        ///< of the presences of all slices together
  /// Opens an empty, visible slice. Returns false if it is held already, or still
  /// being swept after `drop`, or if limits::max_replicas are held.
  bool open(const replica_id&);
  /// Null when not held. Valid until `drop` or `linger`.
  const remote_slice* copy_of(const replica_id&) const;
  clock_value prefix(const replica_id&) const; ///< 0 when not held
  bool gap_beyond(const replica_id&) const;    ///< something is known past the prefix

  struct merged {
    /// False if nothing changed: the slice is not held (the own slice never is), the delta is
    /// ill-formed or exceeds a limit, or a part came out of order.
    bool applied = false;
    bool moved = false;          ///< the prefix grew
    bool more = false;           ///< only a piece of it was applied
    std::size_t gone = 0;        ///< how many presences it ended
    limit exceeded = limit::none; ///< the limit that kept the delta out, if any
  };
  merged merge(const delta&, changes& out);
  /// The same, but stops a part when `most` presences (at least 1) have died. `done`
  /// is 0 at first; repeat the call while there is `more`. Other deltas may be
  /// merged in between, as between two parts of an answer.
  merged merge(const delta&, std::size_t most, clock_value& done, changes& out, leave_timing = {});
  /// Returns true if, in one of these topics, the delta has a join that would be reported together
  /// with the leave of another actor of its key.
  bool has_rejoin(const delta&, const topic_filter&);
  /// Carries out, or defers, a batch of the leaves that have been held since `up_to` or longer.
  /// This function and the next one require a copy that is held or lingering.
  void release_held(const replica_id&, cluster::instant up_to, bool defers, changes& out);
  /// The held leaves of updates in that copy are due only at `instant::max()`.
  void keep_updated(const replica_id&);
  /// Carries out the deferred leaves that may have a clock of at most `before`, except those that
  /// `stays` selects. Without that filter, it also unlists the presences of the other leaves.
  void release_deferred(const replica_id&, clock_value before, const presence_filter& stays,
                        changes& out);
  std::uint64_t merge_steps() const noexcept; ///< see merger::steps

  /// Shows or hides the slice; `sweep` does the work in pieces. Hidden presences leave with that
  /// reason.
  void set_visible(const replica_id&, bool, leave_reason = leave_reason::node_down);
  /// Shows the presences that are merged from now on. Those that are hidden stay hidden until the
  /// next `set_visible`.
  void show_only_new(const replica_id&);
  /// Drops the slice. It is no longer held; `sweep` removes its presences, which leave with that
  /// reason.
  void drop(const replica_id&, leave_reason = leave_reason::node_down);
  /// Returns the highest rank in the dropped slices that may return.
  claim_rank highest_dropped_rank() const noexcept;
  /// The same for the slices whose claims may return in a later incarnation.
  claim_rank highest_superseded_rank() const noexcept;
  /// Marks a copy or the own slice as leaving: its presences may be taken over (view.hpp). If a
  /// copy is no longer leaving, `sweep` shows those again that were taken over. The own slice never
  /// stops leaving.
  void set_leaving(const replica_id&, bool);
  bool leaving(const replica_id&) const;
  /// Ends the copy as `drop` does, but marks it as leaving and keeps it shown until it is dropped.
  /// The caller limits the number of such slices.
  void linger(const replica_id&);
  std::size_t lingering() const noexcept;
  /// Returns at most `max` leaving or lingering copies that still show a presence, each with its
  /// prefix. Complexity: O(copies), amortized.
  std::vector<std::pair<replica_id, clock_value>> leaving_copies(std::size_t max);
  /// Counts the presences of the leaving slices that are shown, including those that were taken over.
  std::size_t count_leaving() const;
  /// Returns the prefix of a copy that is shown in full, which may be lingering. Returns 0 if the
  /// copy is hidden, or if any of its presences was taken over.
  clock_value shown_prefix(const replica_id&) const;
  /// Does one piece of the work of set_visible and drop: at most `max` presences (at
  /// least 1) of one slice, whose replica is stored in `whose`. Returns false, with
  /// `out` empty, if there was nothing to do:
  ///     while (s.sweep(max, whose, out)) report(whose, std::exchange(out, {}));
  bool sweep(std::size_t max, replica_id& whose, changes& out);
  bool sweeping() const noexcept;

  // -- drained slices that a peer passes on (view.hpp) -----------------------
  /// Returns a copy that is held or lingering, or null.
  const remote_slice* any_copy(const replica_id&) const;
  /// Opens an empty lingering slice. Returns false if the slice exists, or is still being swept.
  bool open_lingering(const replica_id&);
  /// Undoes `linger`; the copy stays leaving. Returns false if limits::max_replicas are held.
  bool hold_again(const replica_id&);
  void record_joins(bool on); ///< See view::record_joins.
  bool is_recording_joins() const noexcept;
  /// Merges a part of a peer's copy into ours, which must exist. New presences take over nothing,
  /// and stay hidden until `copy_takeovers`.
  merged merge_hidden(const delta&, changes& out);
  /// Requires a part of a copy that is leaving and shown. See view::copy_takeovers.
  void copy_takeovers(const delta&, std::span<const dot> moved,
                      std::map<replica_id, clock_value> clocks, changes& out);

  // -- deltas of the own slice for others -----------------------------------
  /// Begins an answer for a copy with prefix a: ranges while the removal log reaches
  /// back to a, parts otherwise. The open delta is cut this way as well, with a = the
  /// clock flushed last.
  extraction begin_answer(clock_value a) const;
  /// Cuts the piece from `e.cursor` on, and moves the cursor; the last one reaches
  /// e.b. Each piece shows the slice as it is when it is cut (slice.hpp says why
  /// that is enough). At most `max_presences` births; bytes are estimated; dots named by
  /// number count less. One presence always fits.
  /// Returns nullopt if it is done, or cannot continue (the log was cut, or a new life began):
  /// begin again.
  std::optional<delta> next_piece(extraction& e, const answer_id&, std::size_t max_presences,
                                  std::size_t max_bytes) const;
  /// Returns true if one of our own live presences has a higher dot.
  bool has_joins_after(clock_value) const;
  bool done(const extraction& e) const noexcept { return e.cursor >= e.b; }

  // -- the audit (slice.hpp) -----------------------------------------------
  /// Sum over the own slice, or over a copy that is held; 0 otherwise.
  std::uint64_t audit_sum(const replica_id&) const;
  /// Computes the sums of copies again from memory, one copy after the other. A call reads at most
  /// `max` presences; a copy counts as some, even if it is empty.
  void scrub(std::size_t max);
  /// Forgets which clocks of a copy are known, and keeps its presences: the next pull replaces only
  /// those that are wrong.
  void distrust(const replica_id&);
  /// For tests: flips a bit of the meta of a presence that is a copy. False if
  /// there is none under that topic and key.
  bool flip_a_bit(std::string_view topic, std::string_view key);

  // -- all -----------------------------------------------------------------
  /// Makes the changes visible to readers. Call once per step, before it is reported.
  void publish();
  presence_table& table() noexcept;
  const presence_table& table() const noexcept;
  const std::shared_ptr<presence_table>& shared_table() const noexcept;
  std::size_t removal_log_size() const noexcept;
  std::vector<replica_id> slices() const; ///< of others, held; in order
  /// For tests and the simulation: the own slice, or a copy that is held.
  const slice* find(const replica_id&) const;
  /// True if a slice knows that clock: a known clock without a presence is dead.
  bool knows(const replica_id&, clock_value) const;

private:
  struct parts;
  std::unique_ptr<parts> p_;
};

} // namespace rollcall::crdt

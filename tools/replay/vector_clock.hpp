// The vector clocks of Phoenix.Tracker, for the replay of its recordings. Shards do not use them: each
// one pulls a slice from its owner.
//
// A vector clock (Fidge 1988, Mattern 1989) contains the known clock of each replica. Every
// heartbeat has that of its sender. From the clocks received within a few periods, those that
// another one dominates can be removed, since the other sender can answer as much. `append_clock`
// keeps such a minimal list; its owners are the peers to pull from.
//
//     vector_clock mine{{a, 3}, {b, 1}}, theirs{{a, 2}, {b, 4}};
//     dominates(mine, theirs);              // false: b
//     upperbound(mine, theirs);             // {a: 3, b: 4}
//     auto heard = append_clock({}, {"n2", theirs});
//
// The functions return the same values as those of Phoenix.Tracker.Clock, including special cases
// and the order of lists; test/compat/conformance replays recorded ones. Oddities are documented below.
//
// Values and pure functions.
#pragma once

#include "crdt/delta.hpp"
#include "rollcall/presence.hpp"

#include <map>
#include <utility>
#include <vector>

namespace rollcall::crdt {

/// Replica -> known clock. An absent replica counts as 0, but is not equal to an entry of 0: see
/// `dominates`.
using vector_clock = std::map<replica_id, clock_value>;

/// A clock and its owner.
using owned_clock = std::pair<replica_id, vector_clock>;

/// Clocks none of which dominates another, latest first. An owner may occur more than once.
using clockset = std::vector<owned_clock>;

/// Returns true if `x` is at least `y` for every replica in `y`. A clock with fewer entries never
/// dominates, even if the missing ones are 0. Equal clocks dominate each other.
bool dominates(const vector_clock& x, const vector_clock& y);

/// Returns true if `x` is at least `y` for every replica in *x*; entries only in `y` are ignored.
/// For an empty `x`, returns true only if `y` is empty.
bool dominates_or_equal(const vector_clock& x, const vector_clock& y);

/// Returns the greater value for each replica in either clock.
vector_clock upperbound(const vector_clock& x, const vector_clock& y);

/// Returns the smaller value for each replica in both clocks, and the only value for a replica in
/// one of them: here an absent replica does not count as 0.
vector_clock lowerbound(const vector_clock& x, const vector_clock& y);

/// Returns the entries of `x` for the replicas `keep`.
vector_clock filter_replicas(const vector_clock& x, const std::vector<replica_id>& keep);

/// Returns the replicas of `x`, ascending.
std::vector<replica_id> replicas(const vector_clock& x);

/// Adds a clock to the set:
///  - an empty clock, or one that the upper bound of the set dominates, changes nothing;
///  - a clock that dominates the upper bound replaces the set;
///  - else the clocks that it dominates are removed, the order of the others is reversed, and the
///    new clock becomes the first.
clockset append_clock(clockset set, owned_clock next);

/// Returns the owners in the order of the set, with duplicates.
std::vector<replica_id> clockset_replicas(const clockset& set);

} // namespace rollcall::crdt

// Deltas: changes of one slice that a replica sends to another.
//
// Two kinds, and one merge (`store::merge`):
//
//   range (a, b], adds, dead   This is all that happened in (a, b]: the
//       presences born in it and still alive, and the dots <= a that died in
//       it. A join and a leave inside one range cancel.
//
//   part (x, y], a, known, adds   Of the dots in (x, y] exactly these live:
//       with their data if > a, by number only if <= a, since the receiver
//       has everything up to a. A run of parts over ascending dots
//       (0, x1], (x1, x2] ... (xn, b] is an answer that needs no removal log: a
//       first full transfer is the same with a = 0.
//
// Only the owner sends deltas of its slice.
//
// Views only: an outgoing delta views the store that it was cut from (valid until
// that store changes), an incoming one views its frame.
#pragma once

#include "crdt/interval_set.hpp"
#include "rollcall/presence.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

namespace rollcall::crdt {

/// Each join and each leave of a replica takes the next clock. 0 is before the
/// first.
using clock_value = std::uint64_t;
inline constexpr clock_value no_clock = ~clock_value{0}; ///< It is above all clocks.

/// Names a presence within its slice: the clock of its join. A clock is a birth
/// or a death and never both, so a dot that is known to be dead may simply
/// count as known.
using dot = clock_value;

/// Orders the claims of one key: about the wall clock in µs. A plain presence has 0.
using claim_rank = std::uint64_t;
inline constexpr claim_rank max_rank = claim_rank{1} << 62; ///< No sum with it overflows.

/// Identifies a presence within its slice: at most one with this identity lives there.
struct identity {
  std::string_view topic;
  std::string_view key;
  std::uint64_t actor = 0;

  friend bool operator==(const identity&, const identity&) = default;
};

/// A birth, as carried by a delta.
struct birth : identity {
  // Both are written out: an aggregate clears all its bytes before it sets its members, which took
  // a third of the time of decoding.
  birth() noexcept {} // NOLINT(modernize-use-equals-default)
  birth(crdt::dot d, std::string_view in, std::string_view under, std::uint64_t who,
        std::string_view with, std::optional<rollcall::ref> own = {},
        std::optional<rollcall::ref> before = {}) noexcept // NOLINTNEXTLINE(*.UninitializedObject)
      : identity{in, under, who}, dot(d), meta(with), ref(own), prev_ref(before) {}

  crdt::dot dot = 0;
  std::string_view meta;                 ///< canonical bytes
  std::optional<rollcall::ref> ref;      ///< only where it is not (incarnation of the slice, dot)
  std::optional<rollcall::ref> prev_ref; ///< of an update
  claim_rank rank = 0;

  /// Returns an estimate of its size on the wire, rather too large than too small.
  std::size_t estimated_bytes() const noexcept {
    return topic.size() + key.size() + meta.size() + 24 + (ref ? 26 : 0) + (prev_ref ? 26 : 0)
           + (rank != 0 ? 12 : 0);
  }

  friend bool operator==(const birth&, const birth&) = default;
};

/// A run of consecutive dead dots with the same reason.
struct reason_run {
  leave_reason why = leave_reason::untracked;
  std::uint64_t count = 0;
  friend bool operator==(const reason_run&, const reason_run&) = default;
};

/// The reasons that the owner of a slice sends with its leaves.
constexpr bool known_to_owner(leave_reason x) noexcept { return x <= leave_reason::node_left; }

struct range {
  clock_value a = 0;
  clock_value b = 0;
  std::vector<birth> adds;           ///< ascending by dot, each in (a, b]
  std::vector<crdt::dot> dead;       ///< ascending, each <= a
  std::vector<reason_run> reasons{}; ///< for `dead`, in its order; the rest is untracked
};

/// Identifies the answer that a part belongs to. Unique per owner.
struct answer_id {
  replica_id from;
  std::uint64_t number = 0;
  friend bool operator==(const answer_id&, const answer_id&) = default;
};

/// True if both are of one replica and a is the later one.
inline bool begun_after(const answer_id& a, const answer_id& b) noexcept {
  return a.from == b.from && a.number > b.number;
}

struct part {
  answer_id answer;
  clock_value x = 0;
  clock_value y = 0;
  clock_value a = 0;
  interval_set known;      ///< dots in (x, y] that are <= a and live
  std::vector<birth> adds; ///< ascending by dot, each in (x, y] and > a
};

struct delta {
  replica_id slice; ///< the slice that this is about
  std::variant<range, part> what;
  /// The owner's clock when this was cut, if it is past the end. Presences that died in
  /// between are already left out; the next delta contains their leaves.
  clock_value as_of = 0;
};

// -- rules of the members ------------------------------------------------------
//
// They ascend, and are within the bounds. A delta that is not well-formed is never merged.

/// Returns true if the dots ascend and are all in (a, b].
inline bool ascend_within(const std::vector<birth>& adds, clock_value a, clock_value b) noexcept {
  auto last = a;
  for (const auto& x : adds) {
    if (x.dot <= last || x.dot > b) return false;
    last = x.dot;
  }
  return true;
}

inline bool well_formed(const range& r) noexcept {
  if (r.a > r.b) return false;
  clock_value last = 0;
  for (const auto d : r.dead) {
    if (d <= last || d > r.a) return false;
    last = d;
  }
  std::uint64_t told = 0;
  for (const auto& x : r.reasons) {
    if (!known_to_owner(x.why) || x.count == 0 || x.count > r.dead.size() - told) return false;
    told += x.count;
  }
  return ascend_within(r.adds, r.a, r.b);
}

inline bool well_formed(const part& p) noexcept {
  if (p.x > p.y) return false;
  if (!p.known.empty()
      && (p.known.runs().front().a < p.x || p.known.last() > p.y || p.known.last() > p.a))
    return false;
  return ascend_within(p.adds, p.x > p.a ? p.x : p.a, p.y);
}

} // namespace rollcall::crdt

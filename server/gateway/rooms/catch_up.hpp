// How far one listener has caught up with the list of its topic, and what it must get next.
//
// Its pace says whether it can be sent anything:
//
//     muted --unmute--> reading --queue is full--> behind --on_drained--> reading or has_turn
//
// Its need says what brings its list up to date. A listener begins with a state, and then gets the
// changes since its last flush. It needs a state again whenever the room's list is replaced. In a
// topic that is too large to list, a count takes the place of both.
//
// Pure.
#pragma once

#include "gateway/rooms/recent_changes.hpp"

#include <cstdint>

namespace rollcall::gateway {

class catch_up {
public:
  using flush = recent_changes::number;

  enum class pace : std::uint8_t {
    muted,    ///< It has joined for events only.
    reading,  ///< It gets each flush for which its queue has room.
    behind,   ///< It gets no presences until it has read on.
    has_turn, ///< It gets the next flush, even if its other topics have filled its queue again.
  };
  /// Some clients need more than the next state to show the right list.
  enum class correction : std::uint8_t {
    none,
    second_state,  ///< Diffs for its earlier channel may have reached this one.
    former_leaves, ///< It must be told who was in the replaced list, and is not in the new one.
  };

  catch_up(pace first, correction owed) noexcept : pace_(first), owed_(owed) {}

  // -- the pace
  bool is_muted() const noexcept { return pace_ == pace::muted; }
  bool is_behind() const noexcept { return pace_ == pace::behind; }
  /// Returns false if it was not muted.
  bool unmute() noexcept { return change(pace_, pace::muted, pace::reading); }
  void fall_behind() noexcept { pace_ = pace::behind; }
  /// Returns false if it was not behind.
  bool on_drained(bool has_turn) noexcept {
    return change(pace_, pace::behind, has_turn ? pace::has_turn : pace::reading);
  }
  /// Returns false if it had no turn.
  bool use_turn() noexcept { return change(pace_, pace::has_turn, pace::reading); }

  // -- the need
  bool needs_state() const noexcept { return need_ == need::state; }
  flush last_flush() const noexcept { return last_flush_; }
  /// Returns true if its list is that of this flush.
  bool is_at(flush x) const noexcept { return !needs_state() && last_flush_ == x; }
  bool has_missed_count() const noexcept { return last_flush_ == no_flush; }
  void require_state() noexcept { need_ = need::state; }
  void miss_count() noexcept { last_flush_ = no_flush; }
  void advance_to(flush x) noexcept { last_flush_ = x; }
  /// Notes that it gets a state, or a count. Returns true if it needed one.
  bool satisfy() noexcept { return change(need_, need::state, need::changes); }

  /// Requires that it has had its first state.
  void owe_former_leaves() noexcept { owed_ = correction::former_leaves; }
  /// Returns true, once, if that correction is owed.
  bool take(correction x) noexcept { return change(owed_, x, correction::none); }

private:
  enum class need : std::uint8_t { state, changes };
  static constexpr flush no_flush = 0;

  template <class State>
  static bool change(State& x, State from, State to) noexcept {
    if (x != from) return false;
    x = to;
    return true;
  }

  flush last_flush_ = no_flush;
  pace pace_;
  need need_ = need::state;
  correction owed_;
};

} // namespace rollcall::gateway

// Timers on top of delayed messages that cannot be cancelled.
//
// Each message carries its deadline, and is ignored if the timer has another one by then. A timer
// that returns to an earlier deadline reuses the message that is still in flight.
//
// Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"

#include <map>
#include <set>
#include <utility>

namespace rollcall::cluster {

template <class Timer>
class timer_table {
public:
  /// Replaces the timer's deadline. Returns true if the caller must send a message for it.
  [[nodiscard]] bool set(Timer which, instant deadline) {
    pending_.insert_or_assign(which, deadline);
    return in_flight_.insert({which, deadline}).second;
  }
  /// The same, unless the timer already has an earlier deadline.
  [[nodiscard]] bool set_no_later_than(Timer which, instant deadline) {
    const auto found = pending_.find(which);
    return (found == pending_.end() || deadline < found->second) && set(which, deadline);
  }
  void cancel(Timer which) { pending_.erase(which); }
  /// Returns true if the message belongs to the timer's current deadline, which it then clears.
  bool accept(Timer which, instant deadline) {
    in_flight_.erase({which, deadline});
    const auto found = pending_.find(which);
    if (found == pending_.end() || found->second != deadline) return false;
    pending_.erase(found);
    return true;
  }

private:
  std::map<Timer, instant> pending_;
  std::set<std::pair<Timer, instant>> in_flight_;
};

} // namespace rollcall::cluster

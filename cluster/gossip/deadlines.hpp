// The times at which the parts of the state machine have work to do.
#pragma once

#include "base/instant.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

namespace rollcall::cluster {

enum class due : std::uint8_t {
  flush,   ///< The end of the flush window, if changes wait for it.
  spaced,  ///< The next spaced frame within that window.
  grace,   ///< The earliest deadline of a lost link.
  lease,   ///< The earliest end of a lease.
  sync,    ///< The next retry or timeout. It is set while a sync is open.
  drained, ///< The next request for drained presences.
  claims,  ///< The next look at the own claims that have lost.
  // The following ones need no timer, because the next tick is early enough.
  verdict, ///< No peer is down or permdown before this time.
  answer,  ///< No state transfer is given up before this time.
};

class deadline_table {
public:
  deadline_table() noexcept { times_.fill(never); }

  std::optional<instant> at(due what) const noexcept { return unless_never(times_[index(what)]); }
  bool is_due(due what, instant now) const noexcept { return times_[index(what)] <= now; }
  /// Returns the earliest deadline that needs a timer.
  std::optional<instant> wake_at() const noexcept {
    return unless_never(*std::min_element(times_.begin(), times_.begin() + index(due::verdict)));
  }

  void set(due what, instant time) noexcept { times_[index(what)] = time; }
  void set_no_later_than(due what, instant time) noexcept {
    set(what, std::min(time, times_[index(what)]));
  }
  void clear(due what) noexcept { set(what, never); }
  /// Clears the deadline and returns true if it is due.
  bool take_if_due(due what, instant now) noexcept {
    if (!is_due(what, now)) return false;
    clear(what);
    return true;
  }

private:
  static constexpr instant never = instant::max();
  static std::size_t index(due what) noexcept { return static_cast<std::size_t>(what); }
  static std::optional<instant> unless_never(instant time) noexcept {
    return time == never ? std::nullopt : std::optional{time};
  }

  std::array<instant, static_cast<std::size_t>(due::answer) + 1> times_{};
};

} // namespace rollcall::cluster

// Sockets that wait for their turn to be read or written.
//
// Quiet sockets have a line of their own, and the two lines alternate. So a client that rarely
// needs anything does not wait behind thousands of busy ones, and neither kind starves the other.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

namespace rollcall::gateway {

template <class Socket>
class turn_queue {
public:
  struct entry {
    Socket socket;
    instant since;
  };

  void push(Socket x, bool quiet, instant now) {
    (quiet ? quiet_ : busy_).push_back({std::move(x), now});
  }

  /// Returns true if `pop` would return a socket.
  bool has_next(bool include_busy) const noexcept {
    return !quiet_.empty() || (include_busy && !busy_.empty());
  }

  /// Requires `has_next(include_busy)`.
  entry pop(bool include_busy) {
    served_busy_ = include_busy && !busy_.empty() && (quiet_.empty() || !served_busy_);
    auto& from = served_busy_ ? busy_ : quiet_;
    auto x = std::move(from.front());
    from.pop_front();
    return x;
  }

  /// Returns since when the first of the busy sockets has waited.
  std::optional<instant> oldest_busy() const noexcept {
    return busy_.empty() ? std::nullopt : std::optional{busy_.front().since};
  }

  /// Returns how long the first socket of either line has waited.
  instant::duration longest_wait(instant now) const noexcept {
    return now - std::min(quiet_.empty() ? now : quiet_.front().since, oldest_busy().value_or(now));
  }

private:
  std::deque<entry> quiet_, busy_;
  bool served_busy_ = false; ///< the last socket came from `busy_`
};

} // namespace rollcall::gateway

// Sockets that wait for their turn to be read or written.
//
// Quiet sockets have a line of their own, and the two lines alternate. So a client that rarely
// needs anything does not wait behind thousands of busy ones, and neither kind starves the other.
//
// Pure.
#pragma once

#include "gateway/channels/token_bucket.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>
#include <utility>

namespace rollcall::gateway {

/// Tells whether a socket is quiet in one direction.
class traffic_meter {
public:
  void add(std::size_t bytes, instant now) noexcept {
    const auto kept = 1 - std::chrono::duration<float>(now - last_).count();
    bytes_ = bytes_ * std::max(kept, 0.0F) + static_cast<float>(bytes);
    last_ = now;
  }
  /// Returns true after a pause of that length, and below that many bytes per second.
  bool is_quiet(instant::duration pause, float bytes, instant now) const noexcept {
    return now - last_ > pause || bytes_ < bytes;
  }

private:
  instant last_{};
  float bytes_ = 0; ///< those of about the last second
};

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

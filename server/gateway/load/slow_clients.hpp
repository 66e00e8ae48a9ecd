// The budget for bytes that wait because clients have not taken them.
//
// These bytes are not part of the backlog (`load_control`), so that slow clients cannot slow down
// the others.
//
// Pure.
#pragma once

#include "gateway/basics/load_limits.hpp"

#include <algorithm>
#include <cstddef>

namespace rollcall::gateway {

class slow_clients {
public:
  /// The bytes that wait for one client.
  class entry {
  public:
    explicit entry(slow_clients& all) : all_(all) {}
    ~entry() { set(0); }
    entry(const entry&) = delete;
    entry& operator=(const entry&) = delete;

    void set(std::size_t bytes) noexcept {
      if (bytes_ == 0 && bytes != 0) ++all_.clients_;
      if (bytes_ != 0 && bytes == 0) --all_.clients_;
      all_.bytes_ = all_.bytes_ - bytes_ + bytes;
      bytes_ = bytes;
    }

  private:
    slow_clients& all_;
    std::size_t bytes_ = 0;
  };

  slow_clients(const load_limits& limits, std::size_t max_waiting_bytes)
      : budget_(limits.slow_clients),
        min_share_(limits.min_client_allowance),
        max_share_(max_waiting_bytes) {}

  /// Returns how many bytes may wait for one client now.
  std::size_t allowance() const noexcept { return bytes_ <= budget_ ? max_share_ : share(); }
  /// Returns what the allowance is when the budget is used up.
  std::size_t share() const noexcept {
    const auto equal_share = budget_ / std::max<std::size_t>(clients_, 1);
    return std::min(max_share_, std::max(min_share_, equal_share));
  }

private:
  const std::size_t budget_, min_share_, max_share_;
  std::size_t bytes_ = 0, clients_ = 0;
};

} // namespace rollcall::gateway

// What a shard may spend on first diffs that go out ahead of their turn.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/subscriptions/shared_copies.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <cstddef>
#include <memory>

namespace rollcall::actors {

class early_starts {
public:
  explicit early_starts(const limits& limits) : limits_(limits) {}

  /// Returns true if such a first diff may exceed the credit of its group.
  bool has_room_for(std::size_t presences, std::size_t followers) const noexcept {
    const auto bytes = unread_.bytes() + presences * sizeof(join) + mailbox_bytes(followers);
    return bytes / max_credits <= limits_.subscriber_credit_bytes;
  }
  /// Such a diff counts for as long as somebody holds the result.
  std::shared_ptr<void> hand_out(std::size_t bytes, std::size_t followers) {
    return unread_.add(bytes + mailbox_bytes(followers));
  }

  /// Returns true, and counts them, if that many presences may be copied without a pause.
  bool take_time_for(std::size_t presences) noexcept {
    if ((copied_ + presences) / max_pieces >= limits_.batch) return false;
    copied_ += presences;
    return true;
  }
  /// Returns true, and counts them, if that many presences may be copied only to keep an actor's
  /// output in its exact place. Such copies must leave room for those that save a visit.
  bool take_exact_copy(std::size_t presences) noexcept {
    const auto batch = std::max(limits_.batch, limits{}.batch);
    if ((exact_ + presences) / max_exact_pieces >= batch) return false;
    exact_ += presences;
    return true;
  }
  bool has_taken_time() const noexcept { return copied_ != 0 || exact_ != 0; }
  /// Call it at the end of each backlog.
  void renew_time() noexcept { copied_ = exact_ = 0; }

private:
  /// By default, this lets about 50 newcomers to a room of 1,500 be slow to read at the same time.
  static constexpr std::size_t max_credits = 3;
  /// By default, that many pieces of a long copy delay other calls by about 15 ms.
  static constexpr std::size_t max_pieces = 32;
  /// By default, that many pieces take a fifth of a group's credit.
  static constexpr std::size_t max_exact_pieces = 4;

  /// A follower that starts and does not read also collects diffs. With the default credit, their
  /// messages take about a fortieth of its bytes.
  std::size_t mailbox_bytes(std::size_t followers) const noexcept {
    return followers * (limits_.subscriber_credit_bytes / 40);
  }

  const limits& limits_;
  unread_account unread_;
  std::size_t copied_ = 0;
  std::size_t exact_ = 0;
};

} // namespace rollcall::actors

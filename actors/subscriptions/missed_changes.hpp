// What the followers of one selector have missed. Each change is stored at most once.
//
// A new segment begins wherever followers fall behind, and combines the diffs up to the next one.
// So the number of segments depends on the followers, and their size on the presences. Neither
// grows with the number of changes.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/subscriptions/combined_diff.hpp"

#include <cstddef>
#include <cstdint>
#include <map>

namespace rollcall::actors {

class missed_changes {
public:
  /// Later positions are greater, and none is 0.
  using position = std::uint64_t;

  /// Returns the position of that many followers, who miss the next diff and all later ones.
  position mark(std::size_t followers);
  /// Call it once for each follower that no longer needs its position.
  void release(position);
  /// Stores nothing while no follower is behind.
  void add(const diff&);
  /// Complexity: O(n log n) for the n changes that are stored from that position on. So ask for
  /// later positions first: once they are released, their segments become one.
  diff since(position);
  position latest() const noexcept { return last_; }
  /// Counts a key once for each segment that has it.
  std::size_t stored_keys() const noexcept;

private:
  struct segment {
    std::size_t followers = 0;
    combined_diff changes{};
  };

  void merge_unused();

  std::map<position, segment> segments_; ///< Invariant: the first one has followers.
  position last_ = 0;
};

} // namespace rollcall::actors

// The diffs that one group of followers has not been sent yet. Each follower has a cursor in it.
//
// A **run** is consecutive diffs that can be merged without loss: no key repeats within a topic,
// and no actor leaves one topic after its change in another. A part of a run is read as aligned
// **blocks** of 1, 2, 4, ... diffs. So any part takes O(log n) messages, and all readers together
// need only O(n log n) copies of a change.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/messages/message_size.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// Counts the diffs and snapshots of all groups in a shard.
using tick = std::uint64_t;
inline constexpr tick last_tick = UINT64_MAX;

class change_log {
public:
  using position = std::uint64_t;
  struct block {
    const shared_diff& changes; ///< Is valid until the next `add` or `clear`.
    position end;
    bool begins_run;
    std::size_t run_bytes;
  };

  position begin() const noexcept { return begin_; }
  position end() const noexcept { return begin_ + entries_.size(); }
  bool empty() const noexcept { return entries_.empty(); }
  std::size_t runs() const noexcept { return runs_.size(); }
  std::size_t bytes() const noexcept { return bytes_; }
  const diff& at(position x) const { return *entries_[x - begin_].changes; }
  tick tick_at(position x) const { return entries_[x - begin_].when; }
  /// Returns the position after all diffs up to that tick.
  position after(tick) const;
  /// Returns the position after the last change of the actor's presences, or `begin`.
  position after_changes_of(std::uint64_t actor);

  /// Begins a new run if the diff conflicts with the last one, or if that would exceed `max_bytes`.
  void add(const shared_diff&, tick, std::size_t max_bytes);
  /// The next diff begins a new run.
  void cut();
  /// Returns the longest block that begins at `from`, and ends by `to`. Requires `from < to`.
  block read(position from, position to);
  /// Drops all diffs. Positions go on counting.
  void clear();

private:
  struct entry {
    shared_diff changes;
    tick when;
    std::size_t run;
  };
  struct run {
    position begin, end;
    std::size_t bytes = 0;
  };

  bool extends_run(const diff&);
  shared_diff merge(position from, position to) const;

  position begin_ = 0;
  std::vector<entry> entries_;
  std::vector<run> runs_;
  std::size_t bytes_ = 0;
  std::map<std::pair<position, position>, shared_diff> blocks_;

  // The last run, until it is cut. The two indexes lack its last diff, so a single one needs none.
  bool is_cut_ = true;
  std::set<std::pair<std::string_view, std::string_view>> keys_; ///< Each topic with its keys.
  std::map<std::uint64_t, std::string_view> topic_of_actor_; ///< The topic is empty for several.

  // Only newcomers need this index, so it is filled on demand.
  std::map<std::uint64_t, position> after_actor_;
  std::size_t indexed_ = 0;
};

} // namespace rollcall::actors

// The diffs that one group of followers has not been sent yet. Each follower has a cursor in it.
//
// A **run** is consecutive diffs in which no presence both joins and leaves. A part of a run is
// read as aligned **blocks** of 1, 2, 4, ... diffs, and a block is one merged diff for each of its
// stages (stage_plan.hpp). Most runs have one stage. So any part takes O(log n) messages, and all
// readers together need only O(n log n) copies of a change.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/messages/message_size.hpp"
#include "actors/subscriptions/stage_plan.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// Counts the diffs and snapshots of all groups in a shard.
using tick = std::uint64_t;
inline constexpr tick last_tick = UINT64_MAX;

/// The changes of one stage in one block.
struct staged_diff {
  shared_diff changes;
  std::uint64_t from = 0; ///< The position of its first change.
  stage number = 0;
  bool begins_run = false;
  bool begins_stage = false; ///< It has the first change of its run in that stage.
  std::size_t run_bytes = 0;
};

class change_log {
public:
  using position = std::uint64_t;
  /// An actor in several crowds needs stages that also keep the order of moves between them.
  enum class view : std::uint8_t { one_crowd, several_crowds };
  struct block {
    std::span<const staged_diff> stages; ///< Is valid until the next `add` or `clear`.
    position end;
  };

  position begin() const noexcept { return begin_; }
  position end() const noexcept { return begin_ + entries_.size(); }
  bool empty() const noexcept { return entries_.empty(); }
  std::size_t runs() const noexcept { return runs_.size(); }
  /// Returns the number of diffs that the whole log takes at most.
  std::size_t stages() const noexcept { return std::max(views_[0].stages, views_[1].stages); }
  std::size_t bytes() const noexcept { return bytes_; }
  const diff& at(position x) const { return *entries_[x - begin_].alone[0].changes; }
  tick tick_at(position x) const { return entries_[x - begin_].when; }
  /// Returns the position after all diffs up to that tick.
  position after(tick) const;
  /// Returns the position after the last change of the actor's presences, or `begin`.
  position after_changes_of(std::uint64_t actor);

  /// Begins a new run if the diff ends a presence that has joined in the last one, or if that would
  /// exceed `max_bytes`. Only a crowd needs `of_all_crowds`, which must be the same until `clear`.
  void add(const shared_diff&, tick, std::size_t max_bytes, stage_plan* of_all_crowds = nullptr);
  /// The next diff begins a new run.
  void cut();
  /// Returns the longest block that begins at `from`, and ends by `to`. Requires `from < to`.
  block read(position from, position to, view = view::one_crowd);
  /// Drops all diffs. Positions go on counting.
  void clear();

private:
  struct entry {
    std::array<staged_diff, 2> alone; ///< It is a block by itself in each view.
    tick when;
    std::size_t run;
  };
  struct run {
    position begin, end;
    std::size_t bytes = 0;
  };
  struct view_state {
    stage_plan::lane lane;
    std::set<stage> later_stages; ///< Those of the last run, without its first one.
    std::size_t stages = 0;
    std::map<std::pair<position, position>, std::vector<staged_diff>> blocks;
  };

  bool extends_run(const diff&);
  std::vector<staged_diff> merge(position from, position to, std::size_t in_view) const;

  position begin_ = 0;
  std::vector<entry> entries_;
  std::vector<run> runs_;
  std::size_t bytes_ = 0;
  std::array<view_state, 2> views_;

  // The last run, until it is cut. A run of a single diff needs neither index.
  bool is_cut_ = true;
  std::set<ref> joined_; ///< It lacks the last diff.
  stage_plan plan_;

  // Only newcomers need this index, so it is filled on demand.
  std::map<std::uint64_t, position> after_actor_;
  std::size_t indexed_ = 0;
};

} // namespace rollcall::actors

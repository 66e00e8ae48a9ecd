// Divides the diffs of a crowd into **stages**. The diffs of one stage can be merged, and a
// follower gets the stages in their order. A change is in a later stage than those that it must
// follow:
//
// - the earlier changes of its key in the same topic;
// - for a join, the earlier leaves of its key in other topics, and the reverse for a leave;
// - for a leave, the earlier changes of its actor in the other topics of the same selector.
//
// So if thousands leave one topic and join another, all leaves are one stage, and all joins the
// next.
//
// A selector's stages keep the order of its changes. But if thousands swap rooms or reconnect one
// after the other, that would take a stage for each. So after `max_exact_stages`, a leave takes the
// first stage that these rules allow. Joins always keep their order among themselves.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "rollcall/presence.hpp"

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace rollcall::actors {

using stage = std::uint32_t;

class stage_plan {
public:
  /// Each stage costs every follower a message in each batch of a mass move.
  static constexpr std::size_t max_exact_stages = 4;

  /// The state of one selector's diffs in a plan.
  struct lane {
    std::uint64_t run = 0; ///< Is unique in the plan. Set it to 0 to begin a new run.
    stage lowest = 0;      ///< No later diff gets a lower stage.
    stage highest = 0;
    stage of_joins = 0;
    std::size_t divisions = 0; ///< How often `highest` has risen within a run.
  };

  /// Returns the stage of the lane's next diff. No diff precedes the first one of its run.
  /// Complexity: O(1) for each join and leave.
  stage add(lane&, const diff&);
  /// Returns true if there is more than one stage.
  bool is_divided() const noexcept { return is_divided_; }

private:
  /// The first stage after some changes, for the topic of the last one and for all others.
  struct successor {
    std::size_t topic = 0;
    stage of_all = 0;
    stage of_other_topics = 0;

    stage outside(std::size_t own) const noexcept {
      return own == topic ? of_other_topics : of_all;
    }
    void add(std::size_t its_topic, stage next) noexcept;
  };

  stage earliest(std::uint64_t run, const diff&) const;
  void note(std::uint64_t run, const diff&, stage);
  successor find(std::size_t subject) const;

  /// The key is a hash of what the changes have in common. A collision can only add a stage.
  std::unordered_map<std::size_t, successor> successors_;
  std::uint64_t runs_ = 0;
  bool is_divided_ = false;
};

} // namespace rollcall::actors

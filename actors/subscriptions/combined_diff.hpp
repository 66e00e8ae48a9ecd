// The diffs that a follower gets in place of a state.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "rollcall/presence.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// Combines consecutive diffs into one. A presence that joins and leaves takes no memory, so it
/// holds at most the presences before the first diff and those after the last one.
class combined_diff {
public:
  /// Requires that `first` and `last` are set. Complexity: O(log n) for each join and leave.
  void add(const diff&);
  diff take();
  std::size_t keys() const noexcept { return keys_.size(); }

private:
  struct actor_change {
    std::optional<leave> left;
    std::optional<join> joined;
  };
  struct key_change {
    std::map<pid, actor_change> actors;
    bool was_offline = false;
    bool is_offline = false;
    /// Why the latest presence without a successor has left.
    leave_reason final_reason = leave_reason::untracked;

    void add(const leave&);
    void add(const join&);
    void move_to(topic_diff&);
  };

  std::map<std::pair<std::string, std::string>, key_change> keys_; ///< By topic and key.
};

/// Appends a presence to the diff from nothing to a state. Requires the order of a state: by topic,
/// key and ref. `topic_size` is a hint.
void append_join(diff&, presence&&, std::size_t topic_size = 0);

/// Returns the diff between two states. `reason_of` is told whether a join of the diff has the key
/// of the presence that leaves.
diff diff_between(
    const std::vector<presence>& before, const std::vector<presence>& after,
    const std::function<leave_reason(const presence&, bool has_successor)>& reason_of);

} // namespace rollcall::actors

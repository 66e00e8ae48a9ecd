// Checks that the keys of a deploy are never absent for observers that follow the diffs of the
// topic.
//
// Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace rollcall::faults {

class key_watch {
public:
  using keys = std::vector<std::string>; ///< one for each presence

  /// Begins a new topic, without observers.
  void begin(int observers);
  /// Stops checking this observer.
  void exclude(int observer) { at(observer).judged = false; }
  void exclude_all();

  /// Sets the initial state of this observer.
  void state(int observer, const keys& present);
  /// Applies a diff. Returns the keys that were present before and are absent after it.
  keys diff(int observer, const keys& joins, const keys& leaves);

  /// Returns the number of checked observers that saw this number of keys at one moment.
  std::size_t saw(std::size_t count) const;

private:
  struct view {
    std::map<std::string, int> count;
    std::size_t most = 0; ///< highest number of keys at one moment
    bool judged = true;
  };
  view& at(int observer) { return views_[static_cast<std::size_t>(observer)]; }

  std::vector<view> views_;
};

} // namespace rollcall::faults

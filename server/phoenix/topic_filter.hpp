// The topics that go one way, from Phoenix or to it.
#pragma once

#include "common/topic_pattern.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::phoenix {

class topic_filter {
public:
  topic_filter() = default; ///< lets all through
  explicit topic_filter(std::vector<std::string> patterns) : patterns_(std::move(patterns)) {}

  bool passes(std::string_view topic) const {
    return patterns_.empty()
           || std::any_of(patterns_.begin(), patterns_.end(),
                          [&](const std::string& x) { return matches_topic(x, topic); });
  }

private:
  std::vector<std::string> patterns_;
};

} // namespace rollcall::phoenix

// Patterns of topics: "room:1" is one topic, and "room:*" is all that begin with "room:".
#pragma once

#include <string_view>

namespace rollcall {

inline bool matches_topic(std::string_view pattern, std::string_view topic) noexcept {
  if (pattern.empty() || pattern.back() != '*') return pattern == topic;
  pattern.remove_suffix(1);
  return topic.starts_with(pattern);
}

} // namespace rollcall

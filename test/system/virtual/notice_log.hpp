// Records the notices of a virtual cluster. Declare it before the cluster.
#pragma once

#include "rollcall/notices.hpp"

#include <algorithm>
#include <string_view>
#include <vector>

namespace fixture {

struct notice_log {
  notice_log() {
    rollcall::send_notices_to([this](const rollcall::notice& one) {
      if (one.what != "refused") lines.push_back(to_string(one)); // Seeds may start later.
    });
  }
  ~notice_log() { rollcall::send_notices_to(nullptr); }

  /// Counts the notices that contain both strings.
  auto count(std::string_view part, std::string_view other = {}) const {
    return std::ranges::count_if(lines, [&](const std::string& line) {
      return line.contains(part) && line.contains(other);
    });
  }

  std::vector<std::string> lines;
};

} // namespace fixture

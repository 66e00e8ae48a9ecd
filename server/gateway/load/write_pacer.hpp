// Decides when busy sockets are written.
//
// A write costs about the same for one frame as for thirty. So once writes take more than a fifth
// of the time, they are delayed, and each of them carries more. Below that, nothing waits.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <chrono>

namespace rollcall::gateway {

class write_pacer {
public:
  static constexpr std::chrono::milliseconds max_delay{70};
  /// The delay while reading is behind, and needs the time.
  static constexpr std::chrono::milliseconds overload_delay{100};

  /// Records that a write has taken the time from `began` to `ended`.
  void record_write(instant began, instant ended) noexcept {
    const auto repaid = std::max(repaid_at_, began) + time_per_write_time * (ended - began);
    repaid_at_ = std::min<instant>(repaid, ended + max_burst + max_debt);
  }

  /// Returns when a socket that has waited since that time is to be written.
  instant due(instant waiting_since, bool reads_are_behind = false) const noexcept {
    if (reads_are_behind) return waiting_since + overload_delay;
    return std::min<instant>(repaid_at_ - max_burst, waiting_since + max_delay);
  }

private:
  static constexpr int time_per_write_time = 5;
  /// After a pause, writes may take all of the time for a quarter of this.
  static constexpr std::chrono::milliseconds max_burst{100};
  static constexpr std::chrono::milliseconds max_debt{10};

  instant repaid_at_{}; ///< when the writes so far will have taken no more than their share
};

} // namespace rollcall::gateway

// The history of one cycle: the operations, their acknowledgements, and the reads.
//
// An element is one join: by a `track`, or by the second half of an `update`. Its meta has a
// number that identifies it in reads. All times are of the clock of the harness; `acked` and
// `end_acked` are taken after the answer was read, so never too early.
//
// Pure.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

namespace rollcall::faults {

using element_id = std::uint64_t;
using instant = std::int64_t; ///< microseconds since the run began
inline constexpr instant never = std::numeric_limits<instant>::max();

struct element {
  element_id id = 0;
  int owner = 0;
  int topic = 0;
  instant invoked = 0;
  instant acked = never;       ///< never: without an answer it may live or not
  instant end_invoked = never; ///< update, untrack, death of its actor or node
  instant end_acked = never;
};

/// One answer to `list` of a topic.
struct read {
  int reader = 0;
  int topic = 0;
  instant invoked = 0, completed = 0;
  std::vector<element_id> seen; ///< ascending
};

/// Time in which the reader held the owner down, as it reports.
struct down_time {
  int reader = 0, owner = 0;
  instant from = 0, until = never;
};

struct history {
  std::vector<element> elements; ///< ascending by id
  std::vector<read> reads;       ///< in order of completion
  std::vector<down_time> downs;
  /// Times in which the reader had no link to the owner. Then a join elsewhere under the same
  /// topic and key takes over a presence of the owner, until the link is back.
  std::vector<down_time> unlinked;
  instant healed = 0; ///< from this time on there were no faults
};

} // namespace rollcall::faults

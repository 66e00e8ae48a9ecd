// Judges a history as a set, in the manner of Jepsen's `set-full`.
//
// An element is settled if its join, or its end, was acknowledged before the faults were
// healed. In the end every node must show exactly the living settled elements. Errors:
//
//   lost      the element lives, and the last read of a node does not show it
//   ghost     the element ended before the healing, and the last read of a node shows it; or
//             it was shown but never requested
//   flicker   a node showed the settled elements correctly, and later incorrectly, without
//             reporting that it holds the owner down or lost the link to it (then a join
//             elsewhere may take over); for an ended element only if its end was shown before
//   own       at any time: a node does not show a join that it acknowledged before the read was
//             requested, or shows an element whose end it acknowledged
//   unread    a node answered no read after the healing
//
// Elements acknowledged after the healing are settled in the next cycle.
//
// Pure.
#pragma once

#include "faults/history.hpp"

#include <string>
#include <vector>

namespace rollcall::faults {

struct finding {
  enum class kind { lost, ghost, flicker, own_missing, own_ghost, unread };
  kind what = kind::lost;
  int reader = 0;
  int owner = -1; ///< -1: unknown
  int topic = 0;
  element_id id = 0;
  instant at = 0; ///< of the read that shows the error
};

struct verdict {
  std::vector<finding> findings;

  bool passed() const noexcept { return findings.empty(); }
};

verdict judge(const history&, int nodes, int topics);

/// Returns true if this read shows the elements settled at `healed` correctly. A cycle ends when
/// all reads do.
bool agrees(const history&, const read&);

/// Returns true if the last read of each topic shows the same elements on all nodes. Requires
/// that there is no load.
bool all_equal(const history&, int nodes, int topics);

std::string to_string(finding::kind);
std::string to_string(const finding&);

} // namespace rollcall::faults

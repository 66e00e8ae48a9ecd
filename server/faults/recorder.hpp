// Records operations, acknowledgements and reads, and makes a history for each cycle.
//
// Pure.
#pragma once

#include "faults/history.hpp"
#include "faults/load.hpp"

#include <string>
#include <unordered_map>

namespace rollcall::faults {

class recorder {
public:
  void invoked(int node, const operation&, instant);
  /// `ref`: as in the answer. An operation that was refused, or whose result is unknown, stays open
  /// until the life of its node ends.
  void acked(const operation&, const std::string& ref, instant);
  /// The life of a node, and all its presences, ended between these times. For a node that drains:
  /// from the request to the end of its lease.
  void life_ended(int node, instant before, instant after);

  void shown(read);
  /// Returns the acknowledged ref of that element; null if unknown.
  const std::string* ref_of(element_id) const;

  void replica_down(int reader, int owner, instant);
  void replica_up(int reader, int owner, instant);
  void link_lost(int reader, int owner, instant);
  void link_back(int reader, int owner, instant);
  void reader_ended(int reader, instant);

  void healed(instant at) { history_.healed = at; }
  const history& now() const noexcept { return history_; }
  /// Removes data of the finished cycle: elements that ended before the healing, reads, old downs.
  void next_cycle();

private:
  element* find(element_id);

  history history_;
  std::unordered_map<element_id, std::string> refs_;
};

} // namespace rollcall::faults

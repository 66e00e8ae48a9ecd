#include "cli/commands/departures.hpp"

#include <deque>
#include <mutex>
#include <unordered_map>

namespace rollcall::tool {

namespace {

struct departure_table {
  std::mutex mutex;
  std::unordered_map<std::uint64_t, std::string> reasons; ///< by actor
  std::deque<std::uint64_t> order;                        ///< oldest first
};

departure_table& departures() {
  static departure_table table;
  return table;
}

} // namespace

void record_departure(std::uint64_t actor, std::string_view reason) {
  auto& table = departures();
  const std::lock_guard guard{table.mutex};
  if (!table.reasons.insert_or_assign(actor, reason).second) return;
  table.order.push_back(actor);
  if (table.order.size() <= max_departures) return;
  table.reasons.erase(table.order.front());
  table.order.pop_front();
}

std::string find_departure(const story_entry& x) {
  // Only an operation on this node has an actor ID of this process.
  if (x.what != story_event::left || x.cause != story_cause::operation) return {};
  if (x.reason != leave_reason::ended && x.reason != leave_reason::untracked) return {};
  auto& table = departures();
  const std::lock_guard guard{table.mutex};
  const auto found = table.reasons.find(x.who.actor);
  return found == table.reasons.end() ? std::string{} : found->second;
}

} // namespace rollcall::tool

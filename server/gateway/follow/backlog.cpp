#include "gateway/follow/backlog.hpp"

#include <utility>

namespace rollcall::gateway {

void event_backlog::queue::push(std::string events) {
  bytes += events.size();
  if (!parts.empty() && parts.back().size() + events.size() <= event_part_bytes)
    parts.back() += events;
  else
    parts.push_back(std::move(events));
}

std::string event_backlog::queue::pop() {
  auto events = std::move(parts.front());
  parts.pop_front();
  bytes -= events.size();
  return events;
}

bool event_backlog::add_state(std::uint32_t shard, event_text state) {
  if (!reported_.insert(shard).second) return false;
  if (reported_.size() == 1) state_.push(reset_event(reason_, state.time));
  for (auto& part : state.parts) state_.push(std::move(part));
  presences_ += state.events;
  allowance_ += state.bytes;
  if (!loading()) state_.push(synced_event(presences_, state.time));
  return true;
}

void event_backlog::add_changes(event_text changes) {
  for (auto& part : changes.parts) changes_.push(std::move(part));
}

std::string event_backlog::take() {
  if (!state_.parts.empty()) return state_.pop();
  if (loading()) return {};
  if (!changes_.parts.empty()) return changes_.pop();
  allowance_ = 0;
  return {};
}

} // namespace rollcall::gateway

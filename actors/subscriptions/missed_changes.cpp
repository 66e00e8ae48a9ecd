#include "actors/subscriptions/missed_changes.hpp"

#include <iterator>

namespace rollcall::actors {

/// It works from front to back, and not at each `release`, so that it moves each segment once.
void missed_changes::merge_unused() {
  for (auto next = segments_.begin(); next != segments_.end();) {
    if (next->second.followers != 0) {
      ++next;
      continue;
    }
    std::prev(next)->second.changes.add(next->second.changes.take());
    next = segments_.erase(next);
  }
}

missed_changes::position missed_changes::mark(std::size_t followers) {
  merge_unused();
  segments_.emplace(++last_, segment{followers});
  return last_;
}

void missed_changes::release(position from) {
  --segments_.at(from).followers;
  while (!segments_.empty() && segments_.begin()->second.followers == 0)
    segments_.erase(segments_.begin());
}

void missed_changes::add(const diff& changes) {
  if (!segments_.empty()) segments_.rbegin()->second.changes.add(changes);
}

diff missed_changes::since(position from) {
  merge_unused();
  auto next = segments_.find(from);
  auto all = next->second.changes;
  while (++next != segments_.end()) all.add(combined_diff{next->second.changes}.take());
  return all.take();
}

std::size_t missed_changes::stored_keys() const noexcept {
  std::size_t sum = 0;
  for (const auto& [from, one] : segments_) sum += one.changes.keys();
  return sum;
}

} // namespace rollcall::actors

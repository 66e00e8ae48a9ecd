#include "actors/shard/held_calls.hpp"

#include <algorithm>

namespace rollcall::actors {

void held_calls::advance_to(stage next) noexcept { stage_ = std::max(stage_, next); }

bool held_calls::needs_peers(const call& one) const noexcept {
  if (!may_hold(one.what)) return false;
  switch (one.what) {
  case kind::query:
  case kind::dispatch:
  case kind::topic_ask:
  case kind::subscription:
    return true;
  case kind::ask:
    return one.lacks.has_value();
  case kind::local_dispatch:
  case kind::track:
  case kind::change:
  case kind::sync:
  case kind::ordered:
    break;
  }
  return false;
}

bool held_calls::must_wait(const call& one) const {
  if (needs_peers(one) || has_sent(one.sender, one.topic)) return true;
  if (one.author != 0 && has_sent(one.author, one.topic)) return true;
  // Syncs share their requests, so a sync may stand for any sender.
  if (one.what == kind::sync) return has_changes_ || !topics_with_messages_.empty();
  // A message does not name its user, so any leave or update in its topic may be that user's.
  if (one.what != kind::change) return false;
  return one.topic.empty() ? !topics_with_messages_.empty()
                           : topics_with_messages_.contains(one.topic);
}

bool held_calls::has_sent(std::uint64_t sender, const std::string& topic) const {
  const auto first = senders_.lower_bound({sender, {}});
  if (first == senders_.end() || first->first != sender) return false;
  return topic.empty() || first->second.empty() || senders_.contains({sender, topic});
}

void held_calls::add(call one, millis now) {
  const auto deadline =
      one.what == kind::topic_ask ? one.timeout_at : std::min(one.timeout_at, now + max_wait);
  insert({std::move(one), deadline});
}

void held_calls::insert(entry added) {
  const auto& one = added.what;
  // An ask to a topic may wait for a day, and nothing else may wait that long.
  if (!one.blocks_sender && one.what != kind::topic_ask) {
    senders_.emplace(one.sender, one.topic);
    if (one.author != 0) senders_.emplace(one.author, one.topic);
    if (one.what == kind::dispatch || one.what == kind::local_dispatch || one.what == kind::ask)
      topics_with_messages_.insert(one.topic);
    has_changes_ |= one.what == kind::track || one.what == kind::change;
  }
  if (one.what == kind::dispatch) dispatched_bytes_ += one.bytes + one.topic.size();
  awaits_keys_ |= one.lacks.has_value();
  bytes_ += overhead_bytes + one.bytes + 3 * one.topic.size() + (one.lacks ? one.lacks->size() : 0);
  next_deadline_ = std::min(next_deadline_, added.deadline);
  calls_.push_back(std::move(added));
}

std::vector<held_calls::entry> held_calls::take_all() {
  auto before = std::exchange(*this, {});
  stage_ = before.stage_;
  return std::move(before.calls_);
}

held_calls::verdict held_calls::verdict_at_deadline(const call& one) const noexcept {
  if (one.what == kind::ask || one.what == kind::topic_ask) return verdict::refuse;
  if (!needs_peers(one)) return verdict::proceed;
  // The diffs of a subscription add what its first state lacks.
  const bool is_better_than_none =
      one.what == kind::subscription || (one.what == kind::dispatch && !one.hears_errors);
  return is_better_than_none ? verdict::proceed_incomplete : verdict::refuse;
}

std::vector<held_calls::released> held_calls::release(millis now, const key_test& is_listed) {
  std::vector<released> result;
  for (auto& next : take_all()) {
    auto& one = next.what;
    if (one.lacks && is_listed(one.topic, *one.lacks)) one.lacks.reset();
    if (!must_wait(one))
      result.push_back({std::move(one.resume), verdict::proceed});
    else if (next.deadline <= now)
      result.push_back({std::move(one.resume), verdict_at_deadline(one)});
    else
      insert(std::move(next));
  }
  return result;
}

std::vector<held_calls::released> held_calls::abandon() {
  std::vector<released> result;
  for (auto& next : take_all()) result.push_back({std::move(next.what.resume), verdict::abandon});
  return result;
}

std::optional<millis> held_calls::wake_at(millis now, bool has_new_keys) const {
  if (calls_.empty()) return std::nullopt;
  // `release` visits about a thousand calls in a millisecond, and must leave time for other work.
  constexpr std::size_t calls_per_ms = 500;
  const auto earliest = now + millis{calls_.size() / calls_per_ms};
  return has_new_keys && awaits_keys_ ? earliest : std::max(next_deadline_, earliest);
}

} // namespace rollcall::actors

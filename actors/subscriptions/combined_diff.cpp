#include "actors/subscriptions/combined_diff.hpp"

#include <algorithm>
#include <tuple>

namespace rollcall::actors {

namespace {

topic_diff& last_topic(diff& changes, const std::string& topic) {
  if (changes.empty() || changes.back().topic != topic) changes.push_back({topic, {}, {}});
  return changes.back();
}

/// Returns true if the next join of that actor continues the presence that has left.
bool is_same_session(const leave& left) {
  return left.reason == leave_reason::updated || left.reason == leave_reason::node_down;
}

} // namespace

// -- consecutive diffs ----------------------------------------------------------------

void combined_diff::add(const diff& changes) {
  for (const auto& topic : changes) {
    for (const auto& one : topic.leaves) keys_[{topic.topic, one.key}].add(one);
    for (const auto& one : topic.joins) {
      const auto [entry, is_new] = keys_.try_emplace({topic.topic, one.key});
      if (is_new) entry->second.was_offline = one.first;
      entry->second.add(one);
    }
    const auto erase_if_unchanged = [&](const presence& one) {
      const auto entry = keys_.find({topic.topic, one.key});
      if (entry != keys_.end() && entry->second.actors.empty()) keys_.erase(entry);
    };
    std::ranges::for_each(topic.leaves, erase_if_unchanged);
    std::ranges::for_each(topic.joins, erase_if_unchanged);
  }
}

diff combined_diff::take() {
  diff result;
  for (auto& [name, change] : std::exchange(keys_, {}))
    change.move_to(last_topic(result, name.first));
  return result;
}

void combined_diff::key_change::add(const leave& one) {
  is_offline = one.last;
  if (one.reason != leave_reason::updated && one.reason != leave_reason::moved)
    final_reason = one.reason;
  auto& [left, joined] = actors[one.who];
  if (!joined) {
    left = one;
  } else if (!left) {
    actors.erase(one.who);
  } else {
    joined.reset();
    if (is_same_session(*left)) left->reason = one.reason;
  }
}

void combined_diff::key_change::add(const join& one) {
  is_offline = false;
  auto& [left, joined] = actors[one.who];
  if (left && left->ref == one.ref)
    actors.erase(one.who);
  else
    joined = one;
}

void combined_diff::key_change::move_to(topic_diff& result) {
  std::vector<leave> leaves;
  std::vector<join> joins;
  for (auto& [who, change] : actors) {
    auto& [left, joined] = change;
    if (left && joined && joined->prev_ref && is_same_session(*left)) joined->prev_ref = left->ref;
    if (left) leaves.push_back(std::move(*left));
    if (joined) joins.push_back(std::move(*joined));
  }
  std::ranges::sort(leaves, {}, &presence::ref);
  std::ranges::sort(joins, {}, &presence::ref);
  for (auto& one : leaves) {
    if (one.reason == leave_reason::moved && joins.empty()) one.reason = final_reason;
    one.last = is_offline && &one == &leaves.back();
    result.leaves.push_back(std::move(one));
  }
  for (auto& one : joins) {
    one.first = was_offline && &one == &joins.front();
    result.joins.push_back(std::move(one));
  }
}

// -- states ---------------------------------------------------------------------------

void append_join(diff& changes, presence&& next, std::size_t topic_size) {
  auto& joins = last_topic(changes, next.topic).joins;
  joins.reserve(topic_size);
  const bool is_first = joins.empty() || joins.back().key != next.key;
  joins.push_back({std::move(next), is_first});
}

diff diff_between(const std::vector<presence>& before, const std::vector<presence>& after,
                  const std::function<leave_reason(const presence&, bool)>& reason_of) {
  const auto name = [](const presence& x) { return std::tie(x.topic, x.key); };
  const auto has = [](auto begin, auto end, const presence& x) {
    const auto same_ref = std::lower_bound(
        begin, end, x, [](const presence& a, const presence& b) { return a.ref < b.ref; });
    return same_ref != end && *same_ref == x;
  };
  diff result;
  for (auto old = before.begin(), now = after.begin(); old != before.end() || now != after.end();) {
    const bool old_is_next = now == after.end() || (old != before.end() && name(*old) < name(*now));
    const auto& next = old_is_next ? *old : *now;
    const auto is_other_key = [&](const presence& x) { return name(x) != name(next); };
    const auto old_end = std::find_if(old, before.end(), is_other_key);
    const auto now_end = std::find_if(now, after.end(), is_other_key);
    bool has_join = false;
    for (auto one = now; one != now_end; ++one)
      if (!has(old, old_end, *one)) {
        last_topic(result, next.topic).joins.push_back({*one, old == old_end && one == now});
        has_join = true;
      }
    for (auto one = old; one != old_end; ++one)
      if (!has(now, now_end, *one))
        last_topic(result, next.topic)
            .leaves.push_back(
                {*one, reason_of(*one, has_join), now == now_end && one + 1 == old_end});
    old = old_end;
    now = now_end;
  }
  return result;
}

} // namespace rollcall::actors

#include "cluster/gossip/frame_batch.hpp"

#include "crdt/pending_leaves.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

bool frame_batch::add(actions next) {
  // This stops compiling when `actions` gets a member. Only operations set those that are unused,
  // except for `rejected`, which the host has seen with its frame.
  auto& [code, ref, prev_ref, tracked, reports, own_changes, frames, events, untracked, visible,
         sync, synced, replaced, deferred_leaves, wake_at, more, report_behind, is_postponed,
         rejected, table] = next;
  const auto append = [](auto& to, auto& from) { std::ranges::move(from, std::back_inserter(to)); };
  sum_.table = table;
  for (const auto& one : reports) add(one);
  append(sum_.own_changes, own_changes);
  append(sum_.frames, frames);
  append(sum_.events, events);
  append(sum_.untracked, untracked);
  append(sum_.visible, visible);
  append(sum_.synced, synced);
  append(sum_.replaced, replaced);
  sum_.deferred_leaves += deferred_leaves;
  sum_.wake_at = wake_at;
  sum_.more = more;
  sum_.report_behind = sum_.report_behind || report_behind;
  return !is_postponed;
}

/// A presence that its owner has replaced is not reported. Any other second change of a presence,
/// such as a takeover, begins new reports. A restored presence has a new handle, but its old ref.
void frame_batch::add(const report& next) {
  if (std::ranges::any_of(next.changes, [this](const crdt::change& x) {
        if (x.join && !taken_over_.empty() && taken_over_.contains(sum_.table->view(x.what).ref()))
          return true;
        return (x.join || !crdt::known_to_owner(x.why)) && places_.contains(x.what);
      })) {
    taken_over_.clear();
    places_.clear();
    by_node_.clear();
  }
  const auto index = by_node_.try_emplace(next.whose.name, sum_.reports.size()).first->second;
  if (index == sum_.reports.size()) sum_.reports.push_back({next.whose, {}});
  auto& changes = sum_.reports[index].changes;
  for (const auto& change : next.changes)
    if (const auto join = places_.extract(change.what)) {
      sum_.reports[join.mapped().first].changes[join.mapped().second] = {};
      if (change.why != leave_reason::updated)
        cancelled_.try_emplace(identity_of(change.what), change.why);
    } else {
      // A presence that its owner has removed does not change again.
      if (change.join || change.why >= leave_reason::node_left)
        places_.try_emplace(change.what, index, changes.size());
      changes.push_back(change);
      if (change.join)
        unindexed_joins_.push_back(change.what);
      else if (change.why == leave_reason::moved)
        taken_over_.insert(sum_.table->view(change.what).ref());
    }
  changes_ += next.changes.size();
}

frame_batch::identity frame_batch::identity_of(crdt::handle h) const {
  const auto x = sum_.table->view(h);
  return {sum_.table->slice_of(h), x.topic(), x.key(), x.actor()};
}

crdt::presence_filter frame_batch::has_join_of_key() {
  return [this](crdt::handle leave) {
    const auto key_of = [this](crdt::handle h) {
      return crdt::hash_of_key(sum_.table->as_birth(h));
    };
    for (const auto join : unindexed_joins_) joined_keys_.insert(key_of(join));
    unindexed_joins_.clear();
    return !joined_keys_.empty() && joined_keys_.contains(key_of(leave));
  };
}

actions frame_batch::take() {
  for (auto& one : sum_.reports) {
    std::erase(one.changes, crdt::change{});
    for (auto& x : one.changes) {
      if (x.why != leave_reason::updated || cancelled_.empty()) continue;
      const auto last = cancelled_.find(identity_of(x.what));
      if (last != cancelled_.end() && last->second == leave_reason::ended) x.why = last->second;
    }
  }
  std::erase_if(sum_.reports, [](const report& one) { return one.changes.empty(); });
  return std::exchange(*this, {}).sum_;
}

} // namespace rollcall::cluster

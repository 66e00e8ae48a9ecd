#include "cluster/gossip/inbox.hpp"

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace rollcall::cluster {

namespace {

bool is_frame(const arrival& x, frame_kind kind) {
  return x.what == arrival::kind::frame && peek_kind(x.bytes) == kind;
}

bool fits_a_batch(const arrival& x) {
  return x.what == arrival::kind::messages || is_frame(x, frame_kind::heartbeat);
}

/// The actions of several frames, with one report for each node.
class frame_batch {
public:
  std::size_t size() const noexcept { return changes_ + sum_.deferred_leaves; }
  bool has_events() const noexcept { return !sum_.events.empty(); }

  void add(actions next) {
    const auto append = [](auto& to, auto& from) {
      std::ranges::move(from, std::back_inserter(to));
    };
    for (const auto& one : next.reports) add(one);
    append(sum_.frames, next.frames);
    append(sum_.events, next.events);
    append(sum_.visible, next.visible);
    append(sum_.synced, next.synced);
    sum_.deferred_leaves += next.deferred_leaves;
    sum_.wake_at = next.wake_at;
    sum_.more = next.more;
  }

  actions take() {
    for (auto& one : sum_.reports) std::erase(one.changes, crdt::change{});
    std::erase_if(sum_.reports, [](const report& one) { return one.changes.empty(); });
    return std::move(sum_);
  }

private:
  /// A presence that its owner has replaced is not reported. Any other second change of a presence,
  /// such as a takeover, begins new reports.
  void add(const report& next) {
    if (std::ranges::any_of(next.changes, [this](const crdt::change& x) {
          return (x.join || !crdt::known_to_owner(x.why)) && places_.contains(x.what);
        })) {
      places_.clear();
      by_node_.clear();
    }
    const auto index = by_node_.try_emplace(next.whose.name, sum_.reports.size()).first->second;
    if (index == sum_.reports.size()) sum_.reports.push_back({next.whose, {}});
    auto& changes = sum_.reports[index].changes;
    for (const auto& change : next.changes)
      if (const auto join = places_.extract(change.what)) {
        sum_.reports[join.mapped().first].changes[join.mapped().second] = {};
      } else {
        places_.try_emplace(change.what, index, changes.size());
        changes.push_back(change);
      }
    changes_ += next.changes.size();
  }

  actions sum_;
  std::size_t changes_ = 0;
  std::map<std::string, std::size_t> by_node_;
  std::unordered_map<crdt::handle, std::pair<std::size_t, std::size_t>> places_;
};

} // namespace

void inbox::add(std::list<arrival> arrivals) {
  // Each frame of a state transfer would otherwise cost a window, and a sync must know all links.
  if (!std::ranges::all_of(arrivals, fits_a_batch)) hurry();
  waiting_.splice(waiting_.end(), arrivals);
}

void inbox::note_backlog(std::size_t diffs, instant wait, instant now) noexcept {
  if (diffs > credit || wait > max_lag) behind_until_ = now + recovery;
}

bool inbox::is_behind(instant now) {
  if (now - due_at() > max_lag) behind_until_ = now + recovery;
  return now < behind_until_;
}

std::optional<instant> inbox::serve(const driver& shard) {
  const bool is_urgent = std::exchange(is_urgent_, false);
  release_messages(shard);
  release_leaves(shard);
  take_in_order(shard);
  if (waiting_.empty()) return release_at_;
  if (const auto now = shard.now(); is_behind(now)) {
    if (now < window_ends_ && !is_urgent) return window_ends_;
    take_together(shard);
  }
  return waiting_.empty() ? release_at_ : shard.now() + max_lag;
}

actions inbox::take(const driver& shard, arrival& x, bool defers_leaves) {
  if (x.what == arrival::kind::link_up) return shard.step(link_up{x.from, x.life, x.knows_keys});
  if (x.what == arrival::kind::link_down) return shard.step(link_down{x.from});
  if (x.what == arrival::kind::link_receiving) return shard.step(link_receiving{x.from});
  auto did = shard.step(frame_in{.bytes = x.bytes, .link = x.from, .defers_leaves = defers_leaves});
  if (did.deferred_leaves != 0) defers_leaves_ = true;
  return did;
}

/// Rule "in_order": a link pauses while its message waits for another shard. Between two batches,
/// it also pauses at whatever causes a diff.
void inbox::take_in_order(const driver& shard) {
  std::set<std::string_view> paused;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto now = shard.now();
    const bool collects = is_behind(now);
    if (collects && now >= window_ends_) return;
    const bool is_message = next->what == arrival::kind::messages;
    if (paused.contains(next->from) || order_.awaits_other_shard(next->from)
        || (collects && !is_message && (!fits_a_batch(*next) || peek_deltas(next->bytes)))) {
      if (collects && is_message) return; // An answer from another node must not pass it.
      paused.insert(next++->from);
      continue;
    }
    if (is_message) {
      order_.hold(next->from, {{}, std::move(next->bytes), std::move(next->stamp)}, now);
    } else {
      shard.commit(take(shard, *next, order_.holds(next->from)));
      release_leaves(shard); // These have preceded the messages that are held.
    }
    next = waiting_.erase(next);
    release_messages(shard);
    release_leaves(shard);
  }
}

void inbox::take_together(const driver& shard) {
  const auto began = shard.now();
  std::optional<frame_batch> batch;
  const auto commit = [&] {
    actions responses; // Those of syncs follow the messages.
    if (batch) {
      if (batch->size() != 0) window_ends_ = began + window_;
      auto did = batch->take();
      responses.frames.swap(did.frames);
      responses.synced.swap(did.synced);
      responses.wake_at = did.wake_at;
      shard.commit(std::move(did));
    }
    release_messages(shard);
    if (batch) shard.commit(std::move(responses));
    release_leaves(shard);
    batch.reset();
  };
  std::set<std::string_view> paused;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    if (!fits_a_batch(*next)) commit();
    // A bye removes all presences of its node, so it waits for the messages as a leave does.
    if (paused.contains(next->from)
        || (is_frame(*next, frame_kind::bye) && order_.awaits_other_shard(next->from))) {
      paused.insert(next++->from);
      continue;
    }
    if (next->what == arrival::kind::messages) {
      order_.hold(next->from, {{}, std::move(next->bytes), std::move(next->stamp)}, shard.now());
    } else {
      (batch ? *batch : batch.emplace()).add(take(shard, *next, true));
      if (batch->has_events() || batch->size() >= batch_size_) commit();
    }
    next = waiting_.erase(next);
  }
  commit();
}

void inbox::release_messages(const driver& shard) {
  const auto released = order_.release(shard.now());
  release_at_ = released.wake_at;
  if (!released.messages.empty()) shard.deliver(released);
}

/// Rule "late_leave": a leave is reported after the messages that have preceded it.
void inbox::release_leaves(const driver& shard) {
  if (!defers_leaves_) return;
  auto leaves = shard.step(
      op_release_leaves{[this](const replica_id& whose) { return order_.first_held(whose); }});
  defers_leaves_ = leaves.deferred_leaves != 0;
  shard.commit(std::move(leaves));
}

} // namespace rollcall::cluster

#include "cluster/gossip/inbox.hpp"

#include "cluster/gossip/frame_batch.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

bool is_frame(const arrival& x, frame_kind kind) {
  return x.what == arrival::kind::frame && peek_kind(x.bytes) == kind;
}

bool fits_a_batch(const arrival& x) {
  return x.what == arrival::kind::messages || is_frame(x, frame_kind::heartbeat);
}

bool has_changes_of_one_peer(const std::list<arrival>& all) {
  const std::string* source = nullptr;
  for (const auto& x : all) {
    if (x.what != arrival::kind::frame || (fits_a_batch(x) && !peek_deltas(x.bytes))) continue;
    if (source != nullptr && *source != x.from) return false;
    source = &x.from;
  }
  return true;
}

stamped_message take_messages(arrival& x) {
  return {{}, std::move(x.bytes), std::move(x.stamp), 0, {}, x.at};
}

} // namespace

void inbox::add(std::list<arrival> arrivals) {
  // Each frame of a state transfer would otherwise cost a window, and a sync must know all links.
  if (!std::ranges::all_of(arrivals, fits_a_batch)) hurry();
  waiting_.splice(waiting_.end(), arrivals);
}

void inbox::note_backlog(std::size_t diffs, instant wait, instant now) noexcept {
  if (wait > recovery) unsplit_until_ = now + recovery;
  if (diffs > credit || wait > max_lag) behind_until_ = now + recovery;
}

bool inbox::is_behind(instant now) {
  if (now - due_at() > max_lag) behind_until_ = now + recovery;
  return now < behind_until_;
}

std::optional<instant> inbox::serve(const driver& shard) {
  release_messages(shard);
  release_leaves(shard);
  take_in_order(shard);
  const bool is_urgent = std::exchange(is_urgent_, false);
  if (waiting_.empty()) return release_at_;
  if (const auto now = shard.now(); is_behind(now)) {
    if (now < window_ends_ && !is_urgent) return window_ends_;
    take_together(shard);
  }
  return waiting_.empty() ? release_at_ : shard.now() + (is_urgent_ ? instant{0} : max_lag);
}

actions inbox::take(const driver& shard, arrival& x, frame_in how) {
  if (x.what == arrival::kind::link_up) return shard.step(link_up{x.from, x.life, x.knows_keys});
  if (x.what == arrival::kind::link_down) return shard.step(link_down{x.from});
  if (x.what == arrival::kind::link_receiving) return shard.step(link_receiving{x.from});
  how.bytes = x.bytes;
  how.link = x.from;
  auto did = shard.step(std::move(how));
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
      order_.hold(next->from, take_messages(*next), now);
    } else {
      const bool waits = order_.holds(next->from); // Its message waits for a gap to close.
      shard.commit(take(shard, *next, {.defers_leaves = waits, .joins_early = waits}));
      release_leaves(shard); // These have preceded the messages that are held.
    }
    next = waiting_.erase(next);
    release_messages(shard);
    release_leaves(shard);
  }
}

void inbox::take_together(const driver& shard) {
  const auto began = shard.now();
  frame_batch batch;
  std::set<std::string_view> paused;
  split_links_.clear();
  has_one_source_ = has_changes_of_one_peer(waiting_);
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    if (!fits_a_batch(*next)) commit(shard, batch, began);
    // A bye removes all presences of its node, so it waits for the messages as a leave does.
    if (paused.contains(next->from)
        || (is_frame(*next, frame_kind::bye) && order_.awaits_other_shard(next->from))) {
      paused.insert(next++->from);
      continue;
    }
    if (next->what == arrival::kind::messages) {
      order_.hold(next->from, take_messages(*next), shard.now());
    } else if (!add_to_batch(shard, batch, *next, began)) {
      split_links_.insert(next->from);
      paused.insert(next++->from);
      continue;
    }
    if (batch.has_events() || batch.size() >= batch_size_) commit(shard, batch, began);
    next = waiting_.erase(next);
  }
  commit(shard, batch, began);
}

/// Rule "rejoin_waits": if a leave must follow a message, so must the next join of its key. Returns
/// false if that message waits for another shard.
bool inbox::add_to_batch(const driver& shard, frame_batch& batch, arrival& x, instant began) {
  frame_in how{.defers_leaves = true};
  if (order_.holds(x.from))
    how.has_message = [this, &x](std::string_view topic) { return order_.holds(x.from, topic); };
  else if (has_one_source_) // Otherwise a join of the key may still come from another peer.
    how.only_leaves = batch.has_join_of_key();
  if (batch.add(take(shard, x, std::move(how)))) return true;
  if (began >= splits_end_) splits_began_ = began;
  splits_end_ = shard.now() + recovery;
  if (const auto now = shard.now(); now - began < max_splitting && now >= unsplit_until_) {
    commit(shard, batch, began);
    // Shards that take turns could also fall ever further behind.
    if (order_.awaits_other_shard(x.from) && now - x.at < recovery) return false;
  }
  return batch.add(take(shard, x, {.defers_leaves = true, .joins_early = order_.holds(x.from)}));
}

void inbox::commit(const driver& shard, frame_batch& batch, instant began) {
  std::optional<actions> responses; // Those of syncs follow the messages.
  if (!batch.empty()) {
    if (batch.size() != 0) window_ends_ = began + window_;
    // Most leaves need no diff of their own.
    if (defers_leaves_) batch.add(due_leaves(shard, batch.has_join_of_key()));
    auto did = batch.take();
    responses.emplace().frames.swap(did.frames);
    responses->synced.swap(did.synced);
    responses->wake_at = did.wake_at;
    shard.commit(std::move(did));
    if (defers_leaves_) {
      did = shard.step(op_release_leaves{[](const replica_id&) { return crdt::clock_value{0}; }});
      responses->wake_at = did.wake_at;
      std::ranges::move(std::exchange(did.frames, {}), std::back_inserter(responses->frames));
      shard.commit(std::move(did));
    }
  }
  release_messages(shard);
  if (responses) shard.commit(std::move(*responses));
  release_leaves(shard);
}

void inbox::release_messages(const driver& shard) {
  const auto released = order_.release(shard.now());
  release_at_ = released.wake_at;
  if (!released.messages.empty()) shard.deliver(released);
  if (std::erase_if(split_links_, [this](auto& node) { return !order_.holds(node); }) != 0) hurry();
}

/// Rule "late_leave": a leave is reported after the messages that have preceded it.
actions inbox::due_leaves(const driver& shard, crdt::presence_filter stays) {
  auto leaves = shard.step(op_release_leaves{
      [this](const replica_id& whose) { return order_.first_held(whose); }, std::move(stays)});
  defers_leaves_ = leaves.deferred_leaves != 0;
  return leaves;
}

void inbox::release_leaves(const driver& shard) {
  if (defers_leaves_) shard.commit(due_leaves(shard));
}

} // namespace rollcall::cluster

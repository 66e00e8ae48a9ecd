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

bool inbox::is_delivering() const {
  if (const auto senders = order_.held_senders(); !senders.empty())
    return std::ranges::all_of(senders,
                               std::bind_front(&dispatch_order::awaits_other_shard, &order_));
  return std::ranges::contains(waiting_, arrival::kind::messages, &arrival::what);
}

void inbox::note_backlog(std::size_t diffs, instant wait, instant now) noexcept {
  if (wait > recovery) unsplit_until_ = now + recovery;
  if (diffs > credit || wait > max_lag) behind_until_ = now + recovery;
}

bool inbox::is_behind(instant now) {
  if (now - due_at() > max_lag) behind_until_ = now + recovery;
  return now < behind_until_;
}

std::optional<instant> inbox::serve(driver& shard) {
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

actions inbox::take(driver& shard, arrival& x, frame_order how) {
  if (x.what == arrival::kind::link_up)
    return shard.step_input(link_up{x.from, x.life, x.lacks_tracker});
  if (x.what == arrival::kind::link_update)
    return shard.step_input(link_update{x.from, x.lacks_tracker});
  if (x.what == arrival::kind::link_down) return shard.step_input(link_down{x.from});
  if (x.what == arrival::kind::link_receiving) return shard.step_input(link_receiving{x.from});
  auto did = shard.step_input(frame_in{.bytes = x.bytes, .link = x.from, .order = std::move(how)});
  if (did.deferred_leaves != 0) has_deferred_leaves_ = true;
  return did;
}

/// Rule "in_order": a link pauses while its message waits for another shard. Between two batches,
/// it also pauses at whatever causes a diff.
void inbox::take_in_order(driver& shard) {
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
      shard.commit_input(
          take(shard, *next, waits ? frame_order{taken::past_message{}} : taken::alone{}));
      release_leaves(shard); // These have preceded the messages that are held.
    }
    next = waiting_.erase(next);
    release_messages(shard);
    release_leaves(shard);
  }
}

void inbox::take_together(driver& shard) {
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

frame_order inbox::order_in(frame_batch& batch, const arrival& x) {
  if (order_.holds(x.from))
    return taken::behind_message{
        [this, &x](std::string_view topic) { return order_.holds(x.from, topic); }};
  // With several sources, a join of any key may still come from another peer.
  return taken::in_batch{has_one_source_ ? batch.has_join_of_key() : nullptr};
}

/// Splits the batch at a frame that must follow a message. Returns false if that message waits for
/// another shard.
bool inbox::add_to_batch(driver& shard, frame_batch& batch, arrival& x, instant began) {
  if (batch.add(take(shard, x, order_in(batch, x)))) return true;
  if (began >= splits_end_) splits_began_ = began;
  splits_end_ = shard.now() + recovery;
  if (const auto now = shard.now(); now - began < max_splitting && now >= unsplit_until_) {
    commit(shard, batch, began);
    // Shards that take turns could also fall ever further behind.
    if (order_.awaits_other_shard(x.from) && now - x.at < recovery) return false;
  }
  const bool waits = order_.holds(x.from);
  return batch.add(take(shard, x, waits ? frame_order{taken::past_message{}} : taken::in_batch{}));
}

void inbox::commit(driver& shard, frame_batch& batch, instant began) {
  std::optional<actions> responses; // Those of syncs follow the messages.
  if (!batch.empty()) {
    if (batch.size() != 0) window_ends_ = began + window_;
    if (has_deferred_leaves_)
      batch.add(announce(shard, stage::batch_merged, batch.has_join_of_key()));
    auto did = batch.take();
    responses.emplace().frames.swap(did.frames);
    responses->synced.swap(did.synced);
    responses->wake_at = did.wake_at;
    shard.commit_input(std::move(did));
    if (has_deferred_leaves_) {
      did = announce(shard, stage::batch_reported);
      responses->wake_at = did.wake_at;
      std::ranges::move(std::exchange(did.frames, {}), std::back_inserter(responses->frames));
      shard.commit_input(std::move(did));
    }
  }
  release_messages(shard);
  if (responses) shard.commit_input(std::move(*responses));
  release_leaves(shard);
}

void inbox::release_messages(driver& shard) {
  const auto released = order_.release(shard.now());
  release_at_ = released.wake_at;
  if (!released.messages.empty()) shard.deliver(released);
  if (std::erase_if(split_links_, [this](auto& node) { return !order_.holds(node); }) != 0) hurry();
}

actions inbox::announce(driver& shard, stage reached, crdt::presence_filter has_join) {
  const auto first_message = [this](const replica_id& whose) { return order_.first_held(whose); };
  auto did = shard.step_input(op_release_leaves{reached, first_message, std::move(has_join)});
  if (reached != stage::batch_reported) has_deferred_leaves_ = did.deferred_leaves != 0;
  return did;
}

void inbox::release_leaves(driver& shard) {
  if (has_deferred_leaves_) shard.commit_input(announce(shard, stage::between_batches));
}

} // namespace rollcall::cluster

#include "gateway/rooms/list_sender.hpp"

#include "gateway/channels/frame.hpp"
#include "gateway/channels/realtime.hpp"
#include "gateway/rooms/presence_json.hpp"
#include "json/writer.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

shared_text share(std::string text) { return std::make_shared<const std::string>(std::move(text)); }

} // namespace

list_sender::list_sender(context& c, const std::string& topic, listener_table& listeners,
                         std::function<void()> on_new_profiles)
    : context_(c), topic_(topic), listeners_(listeners) {
  if (c.options.fetch)
    profiles_ = std::make_shared<room_profiles>(c, members_, std::move(on_new_profiles));
}

void list_sender::assign(std::vector<presence> all) {
  replace_members(std::move(all));
  for (auto& x : listeners_) x.progress.require_state();
}

void list_sender::clear() { replace_members({}); }

void list_sender::replace_members(std::vector<presence> all) {
  if (former_.entries().empty() && !members_.entries().empty())
    for (auto& x : listeners_) {
      if (!x.realtime || !x.progress.is_at(recent_.newest())) continue;
      x.progress.owe_former_leaves();
      if (former_.entries().empty()) std::swap(former_, members_);
    }
  if (profiles_) profiles_->reset(all);
  members_.assign(std::move(all));
  recent_.clear();
}

bool list_sender::leave_behind(room_listener& x, bool for_a_state) {
  if (x.progress.use_turn() || (for_a_state ? x.who->takes_state() : x.who->takes_diff()))
    return false;
  ++context_.count.resyncs;
  x.progress.fall_behind();
  x.who->left_behind(topic_);
  return true;
}

shared_text list_sender::encode_diff(const gatherer::changes& x) const {
  const auto* known = profiles_ ? &profiles_->known() : nullptr;
  return share(encode_tail(topic_, "presence_diff", diff_json(x.joins, x.leaves, known)));
}

// Supabase's clients for Kotlin and Swift read a state as joins only. So that dialect gets each
// leave in a diff, even where a state would be smaller, or follows anyway.
void list_sender::send_former_leaves() {
  if (former_.entries().empty()) return;
  gatherer::changes gone;
  for (const auto& [id, x] : former_.entries())
    if (!members_.has_key(id.first))
      gone.leaves.push_back({{}, id.first, {}, x.meta, id.second, x.prev_ref});
  former_.clear();
  const auto diff = encode_diff(gone);
  for (auto& x : listeners_) {
    if (!x.progress.take(catch_up::correction::former_leaves) || gone.leaves.empty()) continue;
    x.got_diff = true;
    x.who->send({x.head, diff, true});
  }
}

void list_sender::send_changes(gatherer::changes changes, std::size_t count) {
  if (profiles_) profiles_->show(changes);
  const auto profile_revision = profiles_ ? profiles_->revision() : 0;
  const auto changed = changes.joins.size() + changes.leaves.size();
  const auto max_changes = 2 * count + 64; // beyond this the state is smaller
  const auto needs_state = [&](const room_listener& x) {
    return x.progress.needs_state() || (changed > max_changes && !x.realtime);
  };
  const auto previous = recent_.newest();
  // Listeners that need only these changes go first, so that they do not wait for a long state.
  std::vector<room_listener*> others;
  outgoing diff;
  diff.is_state = changed > max_changes; // so large a diff must not crowd out events
  bool some_are_behind = false;
  for (std::size_t i = 0; i < listeners_.size(); ++i) {
    listeners_.prefetch_after(i);
    auto& x = listeners_[i];
    if (x.progress.is_muted()) continue;
    if (x.progress.is_behind()) {
      some_are_behind = true;
    } else if (needs_state(x) || x.progress.last_flush() != previous) {
      some_are_behind = some_are_behind
                        || (!x.progress.needs_state() && x.progress.last_flush() != previous)
                        || !x.who->takes_state();
      others.push_back(&x);
    } else if (changed != 0 || x.profile_revision != profile_revision) {
      // New profiles may be as large as a state, so they need room for both.
      if (leave_behind(x, x.profile_revision != profile_revision && x.who->takes_diff())) {
        some_are_behind = true;
        continue;
      }
      if (changed == 0) continue;
      if (!diff.body) {
        ++context_.count.diffs_encoded;
        diff.body = encode_diff(changes);
      }
      x.progress.advance_to(previous + 1);
      x.got_diff = true;
      context_.count.changes_delivered += changed;
      diff.head = x.head;
      x.who->send(diff);
    }
  }
  members_.apply(changes);
  if (changed != 0) recent_.add(changes, some_are_behind, max_changes);
  send_former_leaves();
  encoded_states states;
  for (auto* x : others) send_missed(*x, needs_state(*x), states);
  if (profiles_) profiles_->forget_leaves(changes);
  if (profile_revision != 0) send_new_profiles();
}

void list_sender::send_missed(room_listener& x, bool needs_state, encoded_states& states) {
  if (leave_behind(x, true)) return;
  const auto missed = needs_state ? std::nullopt : recent_.since(x.progress.last_flush());
  x.progress.advance_to(recent_.newest());
  if (missed) {
    context_.count.changes_delivered += missed->joins.size() + missed->leaves.size();
    x.got_diff = true;
    return x.who->send({x.head, encode_diff(*missed), true});
  }
  send_state(x, states);
  x.progress.satisfy();
  // Clients hold back diffs that arrive before their first state, and apply them after it. Those
  // that cannot tell diffs of their earlier channel by `join_ref` are corrected by a second state.
  if (x.progress.take(catch_up::correction::second_state)) send_state(x, states);
}

// realtime-js takes any payload with the field "ids" for a database change, and throws. So a member
// with that key follows in a diff, where keys are nested.
void list_sender::send_state(const room_listener& x, encoded_states& states) {
  gatherer::changes later;
  if (x.realtime) later.joins = members_.of_key("ids");
  const bool is_whole = later.joins.empty();
  auto& state = is_whole ? states.whole : states.without_ids;
  if (!state) {
    ++context_.count.states_encoded;
    const auto* known = profiles_ ? &profiles_->known() : nullptr;
    state = share(
        encode_tail(topic_, "presence_state", state_json(members_, known, is_whole ? "" : "ids")));
  }
  x.who->send({x.head, state, true});
  if (!is_whole) x.who->send({x.head, encode_diff(later), true});
}

void list_sender::send_count(const summary& news, size now, const gatherer::changes& changes,
                             const profiles* known) {
  const bool first = !news.was_counted;
  const bool changed = news.joined + news.left != 0 || news.truncated;
  shared_text complete, incomplete; // Each is encoded on first use.
  const auto tail = [&](bool more) {
    auto& text = more ? incomplete : complete;
    if (text) return text;
    json_writer out;
    out.open('{').member("listed", false).member("count", now.presences).member("keys", now.keys);
    out.member("joined", news.joined).member("left", news.left).member("more", more);
    out.raw_member("changes", diff_json(changes.joins, changes.leaves, known)).close('}');
    return text = share(encode_tail(topic_, "presence_count", out.text()));
  };
  for (auto& x : listeners_) {
    if (x.progress.is_muted()) continue;
    if (first) x.progress.require_state();
    const bool missed_a_count = x.progress.has_missed_count();
    if (x.progress.is_behind() || !(changed || x.progress.needs_state() || missed_a_count))
      continue;
    if (leave_behind(x, missed_a_count)) continue;
    x.progress.advance_to(recent_.newest());
    const bool is_its_first = x.progress.satisfy();
    // realtime-js ignores `presence_count`, and would show its last list forever.
    if (is_its_first && x.realtime) x.who->send({x.head + too_many_to_list_tail(topic_), nullptr});
    x.who->send({x.head, tail(news.truncated || is_its_first || missed_a_count), missed_a_count});
  }
}

void list_sender::send_new_profiles() {
  std::map<std::uint64_t, std::vector<shared_text>> detours; // by the revision that they start from
  auto delivered = profiles_->revision();
  for (auto& x : listeners_) {
    if (x.progress.is_behind()) delivered = std::min(delivered, x.profile_revision);
    if (x.progress.is_muted() || x.progress.is_behind()
        || x.profile_revision == profiles_->revision())
      continue;
    const auto [detour, is_new] = detours.try_emplace(x.profile_revision);
    if (is_new)
      for (const auto& update : profiles_->detour_since(x.profile_revision))
        if (!update.joins.empty()) detour->second.push_back(encode_diff(update));
    for (const auto& update : detour->second) {
      x.got_diff = true;
      x.who->send({x.head, update, true});
    }
    x.profile_revision = profiles_->revision();
  }
  if (!detours.empty()) profiles_->on_delivered(delivered);
}

} // namespace rollcall::gateway

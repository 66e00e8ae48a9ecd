#include "gateway/rooms/room.hpp"

#include "gateway/channels/frame.hpp"
#include "gateway/channels/realtime.hpp"
#include "gateway/rooms/fetch.hpp"
#include "gateway/rooms/presence_json.hpp"
#include "json/writer.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

namespace rollcall::gateway {

namespace {

/// Returns a number far above those that trackers choose, which count from 1. Several gateways may
/// share a tracker.
std::uint64_t next_subscription() {
  static std::atomic<std::uint64_t> next{std::uint64_t{1} << 62};
  return next++;
}

constexpr std::size_t max_changes_in_count = 100;
/// A notice costs as much as an event, so one notice reports all losses of this time.
constexpr millis lost_event_delay{200};
/// A diff with no more than this many changes, counted for each listener, never waits.
constexpr std::size_t small_diff_changes = 256;

/// Returns true if the diff may be half of a move. Sent alone, it would show the key twice, or not
/// at all, until the other half arrives.
bool may_be_half_of_move(const topic_diff& x) {
  std::size_t updates = 0;
  for (const auto& p : x.joins) {
    if (!p.first && !p.prev_ref) return true;
    updates += p.first ? 0 : 1;
  }
  return x.leaves.size() != updates;
}

shared_text share(std::string text) { return std::make_shared<const std::string>(std::move(text)); }

} // namespace

room::room(context& e, load_control& load, std::string topic)
    : context_(e),
      load_(load),
      topic_(std::move(topic)),
      flush_timer_(e.timers),
      lost_timer_(e.timers) {
  if (e.options.fetch)
    profiles_ = std::make_shared<room_profiles>(e, members_, [this] { schedule(); });
}

// -- listeners -------------------------------------------------------------------------

void room::add_listener(recipient& who, const start_listening& how, bool repeat_state) {
  listener x;
  x.who = &who;
  x.head = "[" + how.join_ref + ",null,";
  x.since = context_.env.now();
  x.realtime = how.realtime;
  x.wants_presences = how.presences;
  x.profile_revision = profiles_ ? profiles_->revision() : 0; // Its state will have these.
  x.repeat_state = repeat_state;
  x.got_diff = repeat_state; // those diffs may still be unread at the next join
  remove_listener(who);
  positions_.emplace(who.id(), listeners_.size());
  sessions_.push_back(&who);
  listeners_.push_back(std::move(x));
  ++context_.count.listeners;
  schedule();
}

bool room::remove_listener(const recipient& who) {
  const auto removed = positions_.extract(who.id());
  if (!removed) return false;
  who.drop_events(this);
  --context_.count.listeners;
  const auto position = removed.mapped();
  const bool got_diff = listeners_[position].got_diff;
  if (position + 1 != listeners_.size()) {
    listeners_[position] = std::move(listeners_.back());
    sessions_[position] = sessions_.back();
    positions_.at(sessions_[position]->id()) = position;
  }
  listeners_.pop_back();
  sessions_.pop_back();
  return got_diff;
}

void room::show_presences(const recipient& who) {
  if (auto* x = find(who); x != nullptr && !std::exchange(x->wants_presences, true)) schedule();
}

void room::on_drained(const recipient& who, bool has_turn) {
  auto* x = find(who);
  if (x == nullptr) return;
  report_missed_events(*x);
  if (!std::exchange(x->behind, false)) return;
  x->has_turn = has_turn;
  if (summary_.count) x->last_flush = 0;
  schedule();
}

room::listener* room::find(const recipient& who) {
  const auto found = positions_.find(who.id());
  return found == positions_.end() ? nullptr : &listeners_[found->second];
}

void room::prefetch_after(std::size_t position) const noexcept {
  constexpr std::size_t lookahead = 4;
  const auto near = position + lookahead, far = near + lookahead;
  if (far < sessions_.size()) __builtin_prefetch(sessions_[far]);
  if (near < sessions_.size()) sessions_[near]->prefetch_transport();
}

// -- events ----------------------------------------------------------------------------

void room::send_event(const shared_text& frame, std::uint64_t order, const recipient* except) {
  const outgoing event{{}, frame, false, opcode::text, this};
  if (std::exchange(owes_notices_, false))
    for (auto& x : listeners_) report_missed_events(x);
  for (std::size_t i = 0; i < sessions_.size(); ++i) {
    prefetch_after(i);
    auto* const who = sessions_[i];
    if (who == except) continue;
    if (who->takes_event()) {
      who->note_event(order);
      who->send(event);
      continue;
    }
    ++context_.count.broadcasts_dropped;
    owes_notices_ = true;
    if (listeners_[i].missed_events++ == 0) who->left_behind(topic_);
  }
}

void room::send_held_events(recipient& who, const held_events::entry& owed) {
  auto& x = listeners_[positions_.at(who.id())];
  x.since = owed.since;
  for (const auto& [frame, order] : owed.events) {
    // A backend's events keep their order across channels, so those that were overtaken are missed.
    if (who.is_past(order) || !who.takes_event()) {
      ++x.missed_events;
      ++context_.count.broadcasts_dropped;
      continue;
    }
    report_missed_events(x);
    who.note_event(order);
    who.send({{}, frame, false, opcode::text, this});
  }
  x.gap = owed.gap;
  x.missed_events += owed.missed;
  context_.count.broadcasts_dropped += owed.missed;
  report_missed_events(x);
}

void room::report_lost_event() {
  ++lost_events_;
  if (lost_timer_.pending()) return;
  lost_timer_.set(context_.env.now() + lost_event_delay, [this] {
    for (auto& x : listeners_) {
      x.missed_events += lost_events_;
      report_missed_events(x);
    }
    lost_events_ = 0;
  });
}

void room::report_gap(instant until) {
  for (auto& x : listeners_) {
    x.gap = x.gap || x.since <= until;
    report_missed_events(x);
  }
}

void room::report_missed_events(listener& x) {
  if (x.missed_events == 0 && !x.gap) return;
  if (!x.who->takes_event()) {
    owes_notices_ = true;
    return x.who->left_behind(topic_);
  }
  ++context_.count.missed_notices;
  const auto count = x.gap ? std::nullopt : std::optional{x.missed_events};
  x.missed_events = 0;
  x.gap = false;
  x.who->send(
      {x.head + missed_events_tail(topic_, count, x.realtime), nullptr, false, opcode::text, this});
}

// -- the tracker -----------------------------------------------------------------------

void room::subscribe() {
  subscription_ = next_subscription();
  has_state_ = false;
  context_.env.presences().subscribe(topic_, subscription_);
}

void room::unsubscribe() { context_.env.presences().unsubscribe(topic_, subscription_); }

void room::on_state(std::vector<presence> all) {
  has_state_ = true;
  count_ = all.size();
  pending_.clear();
  ++states_;
  has_members_ = !is_large();
  replace_members(has_members_ ? std::move(all) : std::vector<presence>{});
  recent_.clear();
  if (has_members_) {
    summary_ = {};
    resend_state_to_all();
  }
  schedule();
}

void room::replace_members(std::vector<presence> all) {
  if (former_.entries().empty() && !members_.entries().empty()) {
    for (auto& x : listeners_)
      x.has_former = x.realtime && !x.wants_state && x.last_flush == recent_.newest();
    if (std::ranges::any_of(listeners_, &listener::has_former)) std::swap(former_, members_);
  }
  if (profiles_) profiles_->reset(all);
  members_.assign(std::move(all));
}

void room::on_diff(const topic_diff& x) {
  if (!has_state_) return; // it belongs to an earlier subscription
  count_ = count_ + x.joins.size() - x.leaves.size();
  summary_.joined += x.joins.size();
  summary_.left += x.leaves.size();
  if (has_members_ || pending_.size() + x.joins.size() + x.leaves.size() <= max_changes_in_count)
    pending_.add(x);
  else
    summary_.truncated = true;
  if (!flush_due_) schedule(may_be_half_of_move(x) ? context_.options.window.settle : millis{0});
}

// -- flushes ---------------------------------------------------------------------------

// The limit is lower for a topic that is large already, so that a topic near the limit does not
// send its state again and again.
bool room::is_large() const noexcept {
  const auto limit = context_.options.max_listed;
  return count_ > (summary_.count ? limit - limit / 10 : limit);
}

millis room::window() const noexcept {
  return window_of(count_, listeners_.size(), context_.options.window);
}

// A client that `request_gate` has admitted early gets its list when the gateway has caught up.
void room::schedule(millis settle) {
  if (flush_due_ || !has_state_ || !context_.caught_up) return;
  const auto now = context_.env.now();
  const auto when = flush_time(now, last_flush_, window(), settle);
  if (when > now)
    flush_timer_.set(when, [this] { flush_when_possible(); });
  else
    context_.env.post([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->flush_when_possible();
    });
  flush_due_ = true;
}

// Changes that come meanwhile are merged, so an overloaded gateway sends fewer, newer diffs.
void room::flush_when_possible() {
  if (pending_.size() * listeners_.size() <= small_diff_changes || load_.has_room()) return flush();
  flush_due_ = false; // in case `defer` runs out of memory
  load_.defer([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->flush();
    return false;
  });
  flush_due_ = true;
}

void room::flush() {
  flush_due_ = false;
  if (!has_state_ || fetching_) return; // the response schedules a flush
  if (is_large()) return flush_count();
  if (!has_members_) { // only a new subscription gives a state that fits the diffs after it
    unsubscribe();
    return subscribe();
  }
  profiles_ ? send_with_profiles(pending_.take()) : send_changes(pending_.take());
}

void room::resend_state_to_all() noexcept {
  for (auto& x : listeners_) x.wants_state = true;
}

bool room::leave_behind(listener& x, bool for_a_state) {
  if (std::exchange(x.has_turn, false)
      || (for_a_state ? x.who->takes_state() : x.who->takes_diff()))
    return false;
  ++context_.count.resyncs;
  x.behind = true;
  x.who->left_behind(topic_);
  return true;
}

shared_text room::encode_diff(const gatherer::changes& x) const {
  const auto* known = profiles_ ? &profiles_->known() : nullptr;
  return share(encode_tail(topic_, "presence_diff", diff_json(x.joins, x.leaves, known)));
}

// Supabase's clients for Kotlin and Swift read a state as joins only. So that dialect gets each
// leave in a diff, even where a state would be smaller, or follows anyway.
void room::send_former_leaves() {
  if (former_.entries().empty()) return;
  gatherer::changes gone;
  for (const auto& [id, x] : former_.entries())
    if (!members_.has_key(id.first))
      gone.leaves.push_back({{}, id.first, {}, x.meta, id.second, x.prev_ref});
  former_.clear();
  const auto diff = encode_diff(gone);
  for (auto& x : listeners_) {
    if (!std::exchange(x.has_former, false) || gone.leaves.empty()) continue;
    x.got_diff = true;
    x.who->send({x.head, diff, true});
  }
}

void room::send_changes(gatherer::changes changes) {
  if (profiles_) profiles_->show(changes);
  const auto profile_revision = profiles_ ? profiles_->revision() : 0;
  last_flush_ = context_.env.now();
  summary_ = {};
  const auto changed = changes.joins.size() + changes.leaves.size();
  const auto max_changes = 2 * count_ + 64; // beyond this the state is smaller
  const auto needs_state = [&](const listener& x) {
    return x.wants_state || (changed > max_changes && !x.realtime);
  };
  const auto previous = recent_.newest();
  // Listeners that need only these changes go first, so that they do not wait for a long state.
  std::vector<listener*> others;
  outgoing diff;
  diff.is_state = changed > max_changes; // so large a diff must not crowd out events
  bool some_are_behind = false;
  for (std::size_t i = 0; i < listeners_.size(); ++i) {
    prefetch_after(i);
    auto& x = listeners_[i];
    if (!x.wants_presences) continue;
    if (x.behind) {
      some_are_behind = true;
    } else if (needs_state(x) || x.last_flush != previous) {
      some_are_behind =
          some_are_behind || (!x.wants_state && x.last_flush != previous) || !x.who->takes_state();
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
      x.last_flush = previous + 1;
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
  for (auto* x : others) catch_up(*x, needs_state(*x), states);
  if (profiles_) profiles_->forget_leaves(changes);
  if (profile_revision != 0) send_new_profiles();
}

void room::catch_up(listener& x, bool needs_state, encoded_states& states) {
  if (leave_behind(x, true)) return;
  const auto missed = needs_state ? std::nullopt : recent_.since(x.last_flush);
  x.last_flush = recent_.newest();
  if (missed) {
    context_.count.changes_delivered += missed->joins.size() + missed->leaves.size();
    x.got_diff = true;
    return x.who->send({x.head, encode_diff(*missed), true});
  }
  send_state(x, states);
  x.wants_state = false;
  // Clients hold back diffs that arrive before their first state, and apply them after it. Those
  // that cannot tell diffs of their earlier channel by `join_ref` are corrected by a second state.
  if (std::exchange(x.repeat_state, false)) send_state(x, states);
}

// realtime-js takes any payload with the field "ids" for a database change, and throws. So a member
// with that key follows in a diff, where keys are nested.
void room::send_state(const listener& x, encoded_states& states) {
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

void room::flush_count() {
  has_members_ = false;
  replace_members({});
  if (pending_.size() > max_changes_in_count) {
    pending_.clear();
    summary_.truncated = true;
  }
  const auto changes = pending_.take();
  const auto news = std::exchange(summary_, {0, 0, false, count_});
  if (!profiles_ || changes.joins.empty()) return send_count(news, count_, changes, nullptr);
  std::vector<std::string> keys;
  for (const auto& x : changes.joins)
    if (keys.empty() || keys.back() != x.key) keys.push_back(x.key);
  fetch(context_, keys,
        [weak = weak_from_this(), news, count = count_, changes](const profiles* found) {
          if (const auto self = weak.lock())
            self->after_fetch(!self->has_members_,
                              [&] { self->send_count(news, count, changes, found); });
        });
  fetching_ = true;
}

void room::send_count(const summary& news, std::size_t count, const gatherer::changes& changes,
                      const profiles* known) {
  last_flush_ = context_.env.now();
  const bool first = !news.count;
  const bool changed = news.joined + news.left != 0 || news.count != count;
  json_writer out;
  out.open('{').member("listed", false).member("count", count);
  out.member("joined", news.joined).member("left", news.left);
  out.member("more", news.truncated);
  out.raw_member("changes", diff_json(changes.joins, changes.leaves, known)).close('}');
  const auto tail = share(encode_tail(topic_, "presence_count", out.text()));
  recent_.clear();
  for (auto& x : listeners_) {
    if (!x.wants_presences) continue;
    x.wants_state = x.wants_state || first;
    const bool missed_a_count = x.last_flush == 0;
    if (x.behind || !(changed || x.wants_state || missed_a_count)) continue;
    if (leave_behind(x, missed_a_count)) continue;
    x.last_flush = recent_.newest();
    // realtime-js ignores `presence_count`, and would show its last list forever.
    if (std::exchange(x.wants_state, false) && x.realtime)
      x.who->send({x.head + too_many_to_list_tail(topic_), nullptr});
    x.who->send({x.head, tail, missed_a_count});
  }
}

// -- profiles --------------------------------------------------------------------------

void room::send_with_profiles(gatherer::changes changes) {
  const auto keys = profiles_->keys_for(changes);
  if (keys.empty()) return send_changes(std::move(changes));
  const auto held = std::make_shared<gatherer::changes>(std::move(changes));
  profiles_->request(keys, [this, held, states = states_] {
    after_fetch(states == states_, [&] { send_changes(std::move(*held)); });
  });
  fetching_ = true;
}

void room::send_new_profiles() {
  std::map<std::uint64_t, std::vector<shared_text>> detours; // by the revision that they start from
  auto delivered = profiles_->revision();
  for (auto& x : listeners_) {
    if (x.wants_presences && x.behind) delivered = std::min(delivered, x.profile_revision);
    if (!x.wants_presences || x.behind || x.profile_revision == profiles_->revision()) continue;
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

void room::after_fetch(bool is_current, const std::function<void()>& send) {
  fetching_ = false;
  if (is_current) send();
  if (!is_current || !has_members_ || !pending_.empty()) schedule(context_.options.window.settle);
}

} // namespace rollcall::gateway

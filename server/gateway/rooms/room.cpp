#include "gateway/rooms/room.hpp"

#include "gateway/rooms/fetch.hpp"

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

} // namespace

room::room(context& e, load_control& load, std::string topic)
    : context_(e), load_(load), topic_(std::move(topic)) {}

// -- listeners -------------------------------------------------------------------------

void room::add_listener(recipient& who, const start_listening& how, bool repeat_state) {
  using pace = catch_up::pace;
  using correction = catch_up::correction;
  const catch_up progress{how.presences ? pace::reading : pace::muted,
                          repeat_state ? correction::second_state : correction::none};
  room_listener x{&who, "[" + how.join_ref + ",null,", progress};
  x.since = context_.env.now();
  x.realtime = how.realtime;
  if (const auto* known = list_.member_profiles())
    x.profile_revision = known->revision(); // Its state will have these.
  x.got_diff = repeat_state;                // those diffs may still be unread at the next join
  remove_listener(who);
  listeners_.add(std::move(x));
  ++context_.count.listeners;
  schedule();
}

bool room::remove_listener(const recipient& who) {
  auto* x = listeners_.find(who);
  if (x == nullptr) return false;
  const bool got_diff = x->got_diff;
  listeners_.remove(*x);
  who.drop_events(&events_);
  --context_.count.listeners;
  // Later, because the connection may be ending.
  if (auto waiting = readers_.extract(&who))
    context_.env.post([all = std::move(waiting.mapped())] {
      for (const auto& read : all) read(nullptr);
    });
  return got_diff;
}

void room::show_presences(const recipient& who) {
  if (auto* x = listeners_.find(who); x != nullptr && x->progress.unmute()) schedule();
}

void room::on_drained(const recipient& who, bool has_turn) {
  auto* x = listeners_.find(who);
  if (x == nullptr) return;
  events_.report_missed_events(*x);
  if (!x->progress.on_drained(has_turn)) return;
  if (summary_.was_counted) x->progress.miss_count();
  schedule();
}

// -- pages -----------------------------------------------------------------------------

void room::read_list(const recipient& who, list_reader read) {
  const auto* x = listeners_.find(who);
  if (x == nullptr) return read(nullptr);
  if (const auto* all = list_for(*x); all != nullptr && !readers_.contains(&who)) return read(all);
  readers_[&who].push_back(std::move(read));
  if (phase_ == phase::counting && !paged_) resubscribe();
}

const member_list* room::list_for(const room_listener& x) const {
  const bool gets_no_changes = x.progress.is_muted();
  if (phase_ == phase::listing)
    return gets_no_changes || list_.is_current(x) ? &list_.members() : nullptr;
  // While a count waits for profiles, `paged_` is ahead of it. A listener that is behind need not
  // wait, since its next count has `more`.
  const bool is_at_hand = phase_ == phase::counting && paged_ && !fetching_;
  return is_at_hand && (gets_no_changes || !x.progress.needs_state()) ? &*paged_ : nullptr;
}

void room::serve_readers() {
  for (auto& [who, all] : std::exchange(readers_, {}))
    for (auto& read : all) read_list(*who, std::move(read));
}

// -- the tracker -----------------------------------------------------------------------

void room::subscribe() {
  subscription_ = next_subscription();
  phase_ = phase::subscribing;
  context_.env.presences().subscribe(topic_, subscription_);
}

void room::unsubscribe() { context_.env.presences().unsubscribe(topic_, subscription_); }

// Only a new subscription gives a state that fits the diffs after it.
void room::resubscribe() {
  unsubscribe();
  subscribe();
}

void room::on_state(std::vector<presence> all) {
  size_ = {all.size(), 0};
  for (std::size_t i = 0; i < all.size(); ++i)
    if (i == 0 || all[i].key != all[i - 1].key) ++size_.keys;
  pending_.clear();
  ++states_;
  if (is_large()) {
    drop_list();
    summary_.truncated = true;
    if (paged_ || !readers_.empty()) paged_.emplace().assign(std::move(all));
  } else {
    paged_.reset();
    phase_ = phase::listing;
    list_.assign(std::move(all));
    summary_ = {};
  }
  schedule();
}

void room::drop_list() {
  phase_ = phase::counting;
  list_.clear();
}

void room::on_diff(const topic_diff& x) {
  if (phase_ == phase::subscribing) return; // it belongs to an earlier subscription
  size_.presences = size_.presences + x.joins.size() - x.leaves.size();
  for (const auto& one : x.joins) size_.keys += one.first ? 1 : 0;
  for (const auto& one : x.leaves) size_.keys -= one.last ? 1 : 0;
  summary_.joined += x.joins.size();
  summary_.left += x.leaves.size();
  if (phase_ == phase::listing || paged_
      || pending_.size() + x.joins.size() + x.leaves.size() <= max_changes_in_count)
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
  return size_.presences > (summary_.was_counted ? limit - limit / 10 : limit);
}

millis room::window() const noexcept {
  return window_of(size_.presences, listeners_.size(), context_.options.window);
}

// A client that `request_gate` has admitted early gets its list when the gateway has caught up.
void room::schedule(millis settle) {
  if (flush_due_ || phase_ == phase::subscribing || !context_.caught_up) return;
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
  if (phase_ == phase::subscribing || fetching_) return; // the response schedules a flush
  if (is_large()) return flush_count();
  if (phase_ == phase::counting) return resubscribe();
  list_.member_profiles() ? send_with_profiles(pending_.take()) : send_changes(pending_.take());
}

void room::send_changes(gatherer::changes changes) {
  last_flush_ = context_.env.now();
  summary_ = {};
  list_.send_changes(std::move(changes), size_.presences);
  serve_readers();
}

void room::flush_count() {
  if (!summary_.was_counted)
    context_.warn_once("a topic has more members than --max-listed, so its clients get "
                       "presence_count, and a plain Presence no longer changes: handle that event, "
                       "or raise --max-listed");
  drop_list();
  const bool has_too_many = pending_.size() > max_changes_in_count;
  auto changes = pending_.take();
  if (paged_) paged_->apply(changes);
  if (has_too_many) {
    changes = {};
    summary_.truncated = true;
  }
  const auto news = std::exchange(summary_, {.was_counted = true});
  if (!list_.member_profiles() || changes.joins.empty())
    return send_count(news, size_, changes, nullptr);
  std::vector<std::string> keys;
  for (const auto& x : changes.joins)
    if (keys.empty() || keys.back() != x.key) keys.push_back(x.key);
  fetch(context_, keys,
        [weak = weak_from_this(), news, size = size_, changes](const profiles* found) {
          if (const auto self = weak.lock())
            self->after_fetch(self->phase_ != phase::listing,
                              [&] { self->send_count(news, size, changes, found); });
        });
  fetching_ = true;
}

void room::send_count(const list_sender::summary& news, list_sender::size size,
                      const gatherer::changes& changes, const profiles* known) {
  last_flush_ = context_.env.now();
  list_.send_count(news, size, changes, known);
  serve_readers();
}

// -- profiles --------------------------------------------------------------------------

void room::send_with_profiles(gatherer::changes changes) {
  const auto keys = list_.member_profiles()->keys_for(changes);
  if (keys.empty()) return send_changes(std::move(changes));
  const auto held = std::make_shared<gatherer::changes>(std::move(changes));
  list_.member_profiles()->request(keys, [this, held, states = states_] {
    after_fetch(states == states_, [&] { send_changes(std::move(*held)); });
  });
  fetching_ = true;
}

void room::after_fetch(bool is_current, const std::function<void()>& send) {
  fetching_ = false;
  if (is_current) send();
  if (!is_current || phase_ != phase::listing || !pending_.empty())
    schedule(context_.options.window.settle);
}

} // namespace rollcall::gateway

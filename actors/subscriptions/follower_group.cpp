#include "actors/subscriptions/follower_group.hpp"

#include "base/free_memory.hpp"

#include <algorithm>
#include <iterator>

namespace rollcall::actors {

namespace {

std::pair<std::uint64_t, std::uint64_t> member_key(const subscriber& who) {
  return {who.who.id(), who.id};
}

/// An update keeps the hash. A collision can only cause an early start that was not necessary.
std::size_t visitor_hash(const presence& x) {
  const std::hash<std::string> hash;
  return (hash(x.topic) * 31 + hash(x.key)) * 31 + x.who.actor;
}

} // namespace

follower_group::follower_group(std::uint64_t id, const limits& limits, millis interval)
    : id_(id),
      credit_{limits.subscriber_credit, limits.subscriber_credit_bytes},
      interval_(interval) {}

// -- members --------------------------------------------------------------------------

std::size_t follower_group::receivers() const noexcept {
  return started_.size() + arrived_.size() + (starting_ ? starting_->followers.size() : 0)
         + (waiting_ ? waiting_->followers.size() : 0);
}

bool follower_group::has_actor(const members& some, std::uint64_t actor) {
  const auto found = some.lower_bound({actor, 0});
  return found != some.end() && found->first.first == actor;
}

bool follower_group::is_newcomer(std::uint64_t actor) const {
  return (starting_ && has_actor(starting_->followers, actor))
         || (waiting_ && has_actor(waiting_->followers, actor));
}

bool follower_group::has_receiver(std::uint64_t actor) const {
  return has_started(actor) || is_newcomer(actor);
}

void follower_group::add(subscriber& who, const crdt::presence_table& table, host& out) {
  who.group = this;
  // Bob follows, Ada comes and goes, and Eve follows. With Eve's first diff, Bob would miss Ada.
  if (has_waiting_newcomers() && has_seen_a_visit(*waiting_)) begin_copy_early(out);
  auto& some = starting_ && is_unchanged(*starting_) ? starting_ : waiting_;
  if (!some) {
    some = std::make_unique<cohort>();
    if (latest_ && latest_->at == log_.end()) some->first = *latest_;
  } else if (!is_unchanged(*some)) {
    move_to_present(*some, table);
  }
  if (!some->first.joins && !some->state) some->state.emplace(who.what, who.text, table);
  some->first.at = log_.end();
  some->first.when = out.next_tick();
  some->first.next_id = next_subscription_key();
  some->followers.emplace(member_key(who), &who);
  who.cursor = log_.after_changes_of(who.who.id());
}

void follower_group::remove(subscriber& who) {
  const auto key = member_key(who);
  who.group = nullptr;
  if (waiting_) waiting_->followers.erase(key);
  if (waiting_ && waiting_->followers.empty()) waiting_ = nullptr;
  if (starting_) starting_->followers.erase(key);
  started_.erase(key);
  admitted_.erase(key);
  arrived_.erase(key);
  if (who.missed_from == 0) return;
  if (const auto ready = ready_.find(who.missed_from); ready != ready_.end()) {
    ready->second.erase(key);
    if (ready->second.empty()) ready_.erase(ready);
  }
  missed_.release(std::exchange(who.missed_from, 0));
}

// -- the log --------------------------------------------------------------------------

void follower_group::add(const shared_diff& changes, tick when, stage_plan* of_all_crowds) {
  log_.add(changes, when, credit_.bytes / batches_per_credit, of_all_crowds);
  if (overdue_.empty()) return;
  for (const auto& topic : *changes)
    for (const auto& one : topic.leaves)
      if (one.reason != leave_reason::updated && overdue_.contains(one.who.actor))
        overdue_[one.who.actor] = when;
}

bool follower_group::is_full() const noexcept {
  // Each stage costs every follower a message, and that many delay other calls by about 50 ms.
  constexpr std::size_t max_messages = 65'536;
  // A mass move needs that many stages whatever its size, so a shorter batch would only repeat
  // them.
  constexpr std::size_t stages_of_moves = stage_plan::max_exact_stages + 3;
  const auto ended = log_.stages() - 1;
  const auto avoidable = ended - std::min(log_.stages() - log_.runs(), stages_of_moves);
  return ended > credit_.messages / batches_per_credit || avoidable * started_.size() > max_messages
         || log_.bytes() > credit_.bytes / batches_per_credit;
}

void follower_group::advance(std::uint64_t actor, tick until, host& out) {
  for (auto next = started_.lower_bound({actor, 0});
       next != started_.end() && next->first.first == actor; ++next)
    advance(*next->second, until, out);
}

void follower_group::advance(subscriber& to, tick until, host& out) {
  if (to.first) {
    if (!is_first_diff_due(to, until)) return;
    send_first_diff(to, out);
  }
  if (to.missed_from != 0 || to.credit.behind()) return;
  if (log_.stages() != log_.runs()) take_stages(to, until, change_log::view::one_crowd);
  while (!to.unsent.empty()) send_next_stage(to, out);
  for (const auto end = log_.after(until); to.cursor < end && !to.credit.behind();) {
    const auto next = log_.read(to.cursor, end);
    if (send_stage(to, next.stages.front(), out)) to.cursor = next.end;
  }
}

std::vector<subscriber*> follower_group::followers_of(std::uint64_t actor) const {
  std::vector<subscriber*> result;
  for (auto next = started_.lower_bound({actor, 0});
       next != started_.end() && next->first.first == actor; ++next)
    result.push_back(next->second);
  return result;
}

bool follower_group::is_first_diff_due(const subscriber& to, tick until) const {
  if (!to.first) return false;
  const auto overdue = overdue_.find(to.who.id());
  return to.first->when <= until || (overdue != overdue_.end() && overdue->second <= until);
}

void follower_group::send_first_diff(subscriber& to, host& out) {
  const auto first = std::exchange(to.first, nullptr);
  out.send(to, first->joins, 0);
  for (const auto& changes : first->later) out.send(to, changes, memory_of(*changes));
}

void follower_group::take_stages(subscriber& to, tick until, change_log::view how) {
  if (to.first || to.missed_from != 0 || to.credit.behind()) return;
  std::vector<staged_diff> all;
  auto at = to.cursor;
  for (const auto end = log_.after(until); at < end;) {
    const auto next = log_.read(at, end, how);
    all.insert(all.end(), next.stages.begin(), next.stages.end());
    at = next.end;
  }
  if (how == change_log::view::several_crowds)
    std::ranges::stable_sort(all, {}, &staged_diff::number);
  to.unsent.insert(to.unsent.begin(), std::move_iterator{all.rbegin()},
                   std::move_iterator{all.rend()});
  to.cursor = at;
}

void follower_group::send_next_stage(subscriber& to, host& out) {
  if (to.unsent.empty()) return;
  if (send_stage(to, staged_diff{to.unsent.back()}, out)) to.unsent.pop_back();
  if (to.unsent.empty()) free_elements(to.unsent);
}

/// Returns false if the follower has fallen behind. That happens only at the beginning of a run.
/// A stage takes its credit with its first block. Otherwise a follower that sends a thousand
/// updates would fall behind only because its replies divide the run.
bool follower_group::send_stage(subscriber& to, const staged_diff& next, host& out) {
  if (!next.begins_stage) {
    out.send_rest(to, next.changes);
  } else if (!next.begins_run) {
    out.send(to, next.changes, 0);
  } else if (!out.offer(to, next.changes, next.run_bytes)) {
    to.cursor = next.from;
    to.unsent.clear();
    without_credit_[to.cursor].push_back(&to);
    return false;
  }
  return true;
}

void follower_group::close() {
  admitted_.clear();
  overdue_.clear();
  if (waiting_ && waiting_->followers.empty()) waiting_ = nullptr;
  if (log_.empty()) return;
  for (auto at = log_.begin(); at != log_.end(); ++at) {
    if (const auto behind = without_credit_.extract(at)) {
      const auto position = missed_.mark(behind.mapped().size());
      for (auto* const who : behind.mapped()) who->missed_from = position;
    }
    missed_.add(log_.at(at));
  }
  catch_ups_.forget_latest();
  for (auto* const some : {starting_.get(), waiting_.get()})
    if (some != nullptr) keep_log_for(*some);
  if (latest_ && latest_->at != log_.end()) latest_ = nullptr;
  log_.clear();
}

void follower_group::flush(host& out) {
  advance_all([](std::uint64_t /*actor*/) { return last_tick; }, out);
  close();
}

// -- diff callbacks -------------------------------------------------------------------

void follower_group::add_diff_callback(subscriber& who) {
  has_diff_callbacks_ = true;
  who.group = this;
  who.missed_from = missed_.mark(1);
  started_.emplace(member_key(who), &who);
}

void follower_group::release(subscriber& who, host& out) {
  const auto changes = std::make_shared<const diff>(missed_.since(who.missed_from));
  missed_.release(std::exchange(who.missed_from, 0));
  who.cursor = log_.end();
  if (!changes->empty()) out.send(who, changes, 0);
}

// -- turns ----------------------------------------------------------------------------

void follower_group::add_in_turn(subscriber& who) {
  who.group = this;
  arrived_.emplace(member_key(who), &who);
}

void follower_group::add_in_turn(const diff& changes) {
  collected_.add(changes);
  has_changed_ = true;
}

// A turn that has begun a long copy lasts until that first diff is sent.
std::optional<millis> follower_group::next_turn() const noexcept {
  if (starting_) return starting_->first.joins ? std::optional{millis{0}} : std::nullopt;
  if (!has_changed_ && arrived_.empty() && ready_.empty()) return std::nullopt;
  return quiet_until_;
}

void follower_group::send_collected(host& out) {
  // A follower may have read the topic during a visit, so it is also told of an empty diff.
  if (std::exchange(has_changed_, false))
    add(std::make_shared<const diff>(collected_.take()), out.next_tick());
  flush(out);
}

void follower_group::take_turn(const crdt::presence_table& table, host& out, millis now) {
  if (!starting_) {
    send_collected(out);
    while (can_catch_up()) catch_up(out);
    if (latest_ || has_room_for_first_diff())
      for (const auto& [key, who] : std::exchange(arrived_, {})) add(*who, table, out);
  }
  admit_newcomers(out);
  flush(out);
  // However short the interval is, sending takes only about a fifth of the shard's time.
  constexpr std::size_t max_messages_per_ms = 50;
  const auto pause = static_cast<millis::rep>(receivers() / max_messages_per_ms);
  quiet_until_ = now + std::max(interval_, millis{pause});
}

// -- first diffs ----------------------------------------------------------------------

bool follower_group::is_unchanged(const cohort& some) const noexcept {
  return some.first.at == log_.end() && some.first.later.empty() && !some.combined;
}

bool follower_group::can_start() const noexcept {
  return has_waiting_newcomers() && !starting_
         && (waiting_->first.joins || has_room_for_first_diff());
}

std::size_t follower_group::presences_to_copy() const noexcept {
  const auto& some = waiting_ ? waiting_ : starting_;
  return some && !some->first.joins ? some->size() : 0;
}

template <class Visit>
void follower_group::for_each_later_diff(const cohort& some, Visit visit) const {
  for (const auto& changes : some.first.later) visit(*changes);
  for (auto at = some.first.at; at != log_.end(); ++at) visit(log_.at(at));
}

/// Call it before each `move_to_present`, since it also notes who has arrived.
bool follower_group::has_seen_a_visit(cohort& some) const {
  bool result = false;
  for_each_later_diff(some, [&](const diff& changes) {
    for (const auto& topic : changes) {
      for (const auto& one : topic.leaves)
        if (one.reason != leave_reason::updated)
          result |= some.arrivals.contains(visitor_hash(one));
      for (const auto& one : topic.joins)
        if (!one.prev_ref) some.arrivals.insert(visitor_hash(one));
    }
  });
  return result;
}

void follower_group::admit_newcomers(host& out) {
  for (const auto& [actor, since] : overdue_) admit_early(actor, out);
  if (starting_ && starting_->first.joins) start_cohort(out);
  if (!can_start()) return;
  begin_copy(out);
  if (starting_->first.joins) start_cohort(out);
}

void follower_group::begin_copy(host& out) {
  starting_ = std::exchange(waiting_, nullptr);
  if (!starting_->first.joins) out.copy(*this, starting_->state->take_lists());
}

/// Returns false if the followers must go on waiting. Requires some that wait.
bool follower_group::begin_copy_early(host& out) {
  const auto fits_credit = [&] { return waiting_->first.joins || has_room_for_first_diff(); };
  const auto fits = [&] {
    return fits_credit()
           || out.allowance().has_room_for(waiting_->size(), waiting_->followers.size());
  };
  if (!fits() || (starting_ && (!start_cohort_early(out) || !fits()))) return false;
  waiting_->is_over_credit = !fits_credit();
  begin_copy(out);
  return true;
}

/// Returns false if the copy would take too long. Requires followers that are starting.
bool follower_group::start_cohort_early(host& out) {
  if (!starting_->first.joins) {
    if (!out.allowance().take_time_for(starting_->size())) return false;
    out.complete_copy(*this);
  }
  start_cohort(out);
  return true;
}

bool follower_group::start_early(std::uint64_t actor, tick now, host& out) {
  if (overdue_.contains(actor)
      || (waiting_ && !share_latest(actor)
          && !out.allowance().take_exact_copy(presences_to_copy()))) {
    overdue_.try_emplace(actor, now);
    return false;
  }
  admit_early(actor, out);
  return true;
}

void follower_group::admit_early(std::uint64_t actor, host& out) {
  if (waiting_ && !share_latest(actor) && !begin_copy_early(out)) return;
  if (starting_ && has_actor(starting_->followers, actor)) start_cohort_early(out);
}

/// If each of 5,000 newcomers is sent a reply, each cannot have its own copy of the room. But an
/// earlier one will do, if it was made after the call of `follow`, and has the actor's own changes.
/// Returns false if the actor still waits.
bool follower_group::share_latest(std::uint64_t actor) {
  auto& waiting = waiting_->followers;
  for (auto next = waiting.lower_bound({actor, 0});
       next != waiting.end() && next->first.first == actor; next = waiting.erase(next)) {
    auto& who = *next->second;
    if (!latest_ || who.claim->id >= latest_->next_id || who.cursor > latest_->at) return false;
    admit(who, latest_);
  }
  return true;
}

void follower_group::move_to_present(cohort& some, const crdt::presence_table& table) {
  if (some.combined) some.state.reset();
  if (some.state)
    for_each_later_diff(some, [&](const diff& changes) { some.state->refresh(changes, table); });
  some.first = {};
  some.later_bytes = 0;
  some.combined.reset();
}

void follower_group::finish_copy(std::vector<presence> listed) {
  auto& first = starting_->first;
  first.joins = std::make_shared<const diff>(starting_->state->as_joins(std::move(listed)));
  first.bytes = memory_of(*first.joins);
}

void follower_group::keep_log_for(cohort& some) {
  auto& first = some.first;
  while (first.at != log_.end()) {
    const auto next = log_.read(first.at, log_.end());
    first.at = next.end;
    first.when = log_.tick_at(next.end - 1);
    for (const auto& one : next.stages) {
      first.later.push_back(one.changes);
      some.later_bytes += memory_of(*one.changes);
    }
    const bool fits = first.later.size() < credit_.messages && some.later_bytes <= credit_.bytes;
    if (!some.combined && (fits || first.later.size() == 1)) continue;
    if (!some.combined) some.combined.emplace();
    for (const auto& changes : std::exchange(first.later, {})) some.combined->add(*changes);
  }
}

void follower_group::start_cohort(host& out) {
  const auto some = std::exchange(starting_, nullptr);
  const auto first = std::make_shared<first_diff>(std::move(some->first));
  std::shared_ptr<void> receipt;
  if (some->is_over_credit)
    first->receipt = receipt = out.allowance().hand_out(first->bytes, some->followers.size());
  if (some->combined) {
    out.note_combined(some->followers.size());
    first->later = {std::make_shared<const diff>(some->combined->take())};
  }
  for (const auto& [key, who] : some->followers) admit(*who, first);
  latest_ = first->later.empty() ? first : nullptr;
}

void follower_group::admit(subscriber& who, const std::shared_ptr<first_diff>& first) {
  who.unread_copy = first->receipt.lock();
  if (!who.unread_copy) first->receipt = who.unread_copy = first_diffs_.add(first->bytes);
  who.first = first;
  who.cursor = first->at;
  started_.emplace(member_key(who), &who);
  admitted_.emplace(member_key(who), &who);
}

// -- followers that are behind ----------------------------------------------------------

void follower_group::set_ready(subscriber& who) {
  ready_[who.missed_from].emplace(member_key(who), &who);
}

/// Later positions go first, which is cheaper. So that nobody starves, a round serves only those
/// that existed when it began. Requires a ready follower.
missed_changes::position follower_group::next_catch_up() const {
  const auto later = ready_.upper_bound(last_of_round_);
  return std::prev(later == ready_.begin() ? ready_.end() : later)->first;
}

bool follower_group::can_catch_up() const {
  if (ready_.empty()) return false;
  return catch_ups_.unread_bytes() < credit_.bytes
         || (catch_ups_.latest() && next_catch_up() == latest_catch_up_);
}

void follower_group::catch_up(host& out) {
  const auto ready = ready_.extract(next_catch_up());
  if (ready.key() > last_of_round_) last_of_round_ = missed_.latest();
  auto changes = catch_ups_.latest();
  if (std::exchange(latest_catch_up_, ready.key()) != ready.key() || !changes)
    changes = std::make_shared<const diff>(missed_.since(ready.key()));
  const auto receipt = catch_ups_.hand_out(changes);
  for (const auto& [key, to] : ready.mapped()) {
    missed_.release(std::exchange(to->missed_from, 0));
    to->credit.caught_up();
    to->cursor = log_.end();
    to->unread_copy = receipt;
    out.send(*to, changes, 0);
  }
}

void follower_group::catch_up_all(host& out) {
  for (const auto& [key, who] : started_)
    if (who->missed_from != 0) set_ready(*who);
  while (can_catch_up()) catch_up(out);
}

void follower_group::forget_copies() {
  latest_ = nullptr;
  first_diffs_ = {};
  catch_ups_ = {};
}

// -- restarts -------------------------------------------------------------------------

void follower_group::restart(host& out) {
  for (auto* const slot : {&starting_, &waiting_})
    if (const auto some = std::exchange(*slot, nullptr))
      for (const auto& [key, who] : some->followers) who->group = nullptr;
  for (const auto& [key, who] : std::exchange(arrived_, {})) who->group = nullptr;
  without_credit_.clear();
  forget_copies();
  for (const auto& [key, who] : started_) {
    who->credit = {};
    if (who->missed_from != 0) set_ready(*who);
  }
  flush(out); // The shard may have run out of memory while it was sending.
}

void follower_group::send_at_once(const shared_diff& changes, host& out) {
  for (const auto& [key, to] : started_)
    if (to->missed_from == 0) out.send(*to, changes, 0);
  missed_.add(*changes);
  catch_ups_.forget_latest();
}

} // namespace rollcall::actors

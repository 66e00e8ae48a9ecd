#include "actors/service/presence_plan.hpp"

#include <algorithm>
#include <array>

namespace rollcall::actors {

// -- events ---------------------------------------------------------------------------

presence_plan::actions presence_plan::set(listing wanted, owner_id id) {
  auto& who = owners_[id];
  who.id = id;
  who.latest_call = ++now_;
  const auto [found, is_new] =
      places_.try_emplace({std::move(wanted.topic), std::move(wanted.key)});
  auto& here = found->second;
  if (is_new) {
    here.name = &found->first;
    here.created = now_;
  }
  const bool arrives = std::ranges::find(here.calls, &who, &call::by) == here.calls.end();
  const auto wants = wanted.is_claim ? intent::claim : intent::undecided;
  auto& added =
      who.calls.emplace_back(call{now_, &who, &here, std::move(wanted.data), wants, wanted.since});
  here.calls.push_back(&added);
  who.decide_intents();
  drop_superseded(added);
  // The presence of another owner may be gone, and a join must not wait to find that out.
  if (arrives && here.line == traffic::idle && (wanted.is_claim || here.kind != joined_by::claim))
    send(added, operation::join);
  changed_.push_back(&here);
  return advance_changed();
}

presence_plan::actions presence_plan::untrack(owner_id id) {
  const auto found = owners_.find(id);
  if (found == owners_.end() || found->second.calls.empty()) return {};
  auto& last = *found->second.calls.back().where;
  ++now_;
  // A later call that is still on its way joins again, even if its owner was a temporary.
  for (auto* const other : last.calls)
    if (other->time > found->second.calls.back().time && other->state != progress::accepted
        && other->by->released)
      other->by->released = now_;
  drop_calls_before(found->second, nullptr);
  drop_orphans(last);
  if (!last.calls.empty()) { // A logout also ends the presence for the other owners.
    if (const auto* const other = last.newest_accepted()) last.shown = other->time;
    send_leave(last);
  }
  return advance_changed();
}

std::vector<presence_plan::owner_id> presence_plan::release(owner_id id) {
  const auto found = owners_.find(id);
  if (found == owners_.end() || found->second.calls.empty()) {
    owners_.erase(id);
    return {id};
  }
  found->second.released = ++now_;
  auto& here = *found->second.calls.front().where;
  drop_orphans(here);
  forget_if_unused(here);
  return std::exchange(todo_.forgotten, {});
}

presence_plan::actions presence_plan::finish(std::uint64_t number, outcome result) {
  const auto found = requests_.extract(number);
  if (!found) return {};
  const auto& sent = found.mapped();
  auto& here = *sent.where;
  --here.open_requests;
  const auto cause = std::ranges::find(here.calls, sent.for_call, &call::time);
  if (result == outcome::done && sent.what != operation::leave && here.state != membership::leaving)
    here.shown = sent.for_call;
  if (result == outcome::try_again && here.state != membership::leaving) here.shown = 0;
  if (number == here.last_request) learn(sent, result);
  if (cause != here.calls.end()) judge(**cause, result);
  // The kind changes by a leave and a join. The first join has shown that the shard takes joins.
  if (number == here.last_request && result == outcome::already_listed) {
    if (const auto* const next = here.next_call();
        next != nullptr && here.has_wrong_kind_for(*next)) {
      here.shown = 0;
      send_leave(here);
    }
  }
  changed_.push_back(&here);
  return advance_changed();
}

presence_plan::actions presence_plan::resume() {
  is_pausing_ = false;
  for (auto& [name, here] : places_) {
    if (here.line != traffic::paused) continue;
    here.line = traffic::idle;
    changed_.push_back(&here);
  }
  return advance_changed();
}

bool presence_plan::is_next(std::uint64_t number) const {
  const auto found = requests_.find(number);
  if (found == requests_.end()) return false;
  const auto* const here = found->second.where;
  return here->open_requests == 1 || std::none_of(requests_.begin(), found, [&](const auto& other) {
           return other.second.where == here;
         });
}

bool presence_plan::wants_no_place() const noexcept {
  const auto has_no_call = [](const auto& entry) { return entry.second.calls.empty(); };
  return !has_forgotten_place_ && std::ranges::all_of(places_, has_no_call);
}

bool presence_plan::is_leaving() const noexcept {
  const auto leaves = [](const auto& entry) { return entry.second.state == membership::leaving; };
  return std::ranges::any_of(places_, leaves);
}

std::size_t presence_plan::size() const noexcept {
  auto sum = owners_.size() + places_.size() + requests_.size();
  for (const auto& [id, who] : owners_) sum += who.calls.size();
  return sum;
}

// -- calls ----------------------------------------------------------------------------

bool presence_plan::call::is_orphan() const { return by->released && by->calls.size() == 1; }

/// Returns the call to work on. The earlier ones have their turn only if it is rejected.
const presence_plan::call* presence_plan::owner::goal() const {
  for (auto one = calls.rbegin(); one != calls.rend(); ++one)
    if (one->wants != intent::undecided) return &*one;
  return nullptr;
}

void presence_plan::owner::decide_intents() {
  const call* previous = nullptr;
  for (auto& one : calls) {
    const auto is_earlier_claim = [&](const call* other) {
      return other->by == this && other->time < one.time && other->is_claim();
    };
    const bool follows_claim =
        previous != nullptr && previous->where == one.where && previous->is_claim();
    if (one.wants == intent::undecided && follows_claim) {
      one.wants = previous->wants == intent::claim ? intent::inherit_claim : previous->wants;
      one.since = previous->since;
    }
    if (one.wants == intent::undecided && std::ranges::none_of(one.where->calls, is_earlier_claim))
      one.wants = intent::track;
    previous = &one;
  }
}

void presence_plan::judge(call& one, outcome result) {
  const bool has_lost = result == outcome::not_listed && one.wants == intent::update_claim;
  if (result == outcome::done || has_lost) return accept(one);
  if (result == outcome::rejected) return reject(one);
  if (one.state == progress::sent) one.state = progress::waiting;
}

void presence_plan::accept(call& one) {
  auto& who = *one.by;
  drop_calls_before(who, &one);
  one.state = progress::accepted;
  one.where->shown = one.time;
  one.where->check_kind();
  if (one.is_claim()) {
    for (auto& heir : who.calls) {
      if (&heir != &one && (heir.where != one.where || heir.wants != intent::inherit_claim)) break;
      heir.wants = intent::update_claim;
    }
  }
  who.decide_intents();
  changed_.push_back(who.goal()->where);
}

void presence_plan::reject(call& one) {
  auto& who = *one.by;
  if (one.state == progress::accepted) { // It was repeated after another call had overwritten it.
    one.where->shown = one.time;
    if (one.where->state != membership::listed && one.time == who.latest_call)
      todo_.report_error = who.id;
    return;
  }
  if (one.time == who.latest_call) todo_.report_error = who.id;
  const bool has_other_calls = who.calls.size() > 1;
  drop(one);
  if (!has_other_calls) return;
  who.decide_intents();
  changed_.push_back(who.goal()->where);
}

/// A released owner is dropped with its last call.
void presence_plan::drop(call& one) {
  auto& who = *one.by;
  std::erase(one.where->calls, &one);
  if (one.is_claim()) one.where->check_kind();
  who.calls.erase(std::ranges::find(who.calls, one.time, &call::time));
  if (who.released && who.calls.empty()) owners_.erase(todo_.forgotten.emplace_back(who.id));
}

/// Drops all calls if `kept` is null.
void presence_plan::drop_calls_before(owner& who, const call* kept) {
  while (!who.calls.empty() && &who.calls.front() != kept) {
    auto& here = *who.calls.front().where;
    const auto next = std::next(who.calls.begin());
    if (next == who.calls.end() || next->where != &here) {
      here.vacated = std::max(here.vacated, next == who.calls.end() ? now_ : next->time);
      here.shown = 0;
      changed_.push_back(&here);
    }
    drop(who.calls.front());
  }
}

/// Bounds the calls that wait for a place. Of those that differ only in their meta, three stay: the
/// first, which has the time of the move, the newest, and one for the case that this is rejected.
void presence_plan::drop_superseded(const call& newest) {
  const auto is_alike = [&newest](const call& one) {
    if (one.by != newest.by) return one.is_orphan() && one.wants == newest.wants;
    return (one.wants == intent::claim) == (newest.wants == intent::claim);
  };
  std::vector<call*> alike;
  for (auto* const one : newest.where->calls)
    if (one != &newest && one->state == progress::waiting && is_alike(*one)) alike.push_back(one);
  for (std::size_t i = 1; i + 1 < alike.size(); ++i) drop(*alike[i]);
}

/// Drops the accepted calls of released owners whose place another owner has taken over.
void presence_plan::drop_orphans(place& here) {
  std::array<moment, 2> taken_over{here.vacated, here.vacated}; // A claim outlasts later tracks.
  for (auto i = here.calls.size(); i-- != 0;) {
    auto& one = *here.calls[i];
    if (!one.is_orphan() || one.state != progress::accepted) continue;
    auto& latest = taken_over[one.is_claim() ? 1 : 0];
    const auto released = one.by->released.value_or(0);
    if (released < latest) drop(one);
    latest = std::max(latest, released);
  }
}

// -- places ---------------------------------------------------------------------------

presence_plan::call* presence_plan::place::newest_accepted() const {
  for (auto one = calls.rbegin(); one != calls.rend(); ++one)
    if ((*one)->state == progress::accepted) return *one;
  return nullptr;
}

/// Returns the call that needs a request, or null.
presence_plan::call* presence_plan::place::next_call() const {
  for (auto* const one : calls)
    if (one->state == progress::waiting && one == one->by->goal()) return one;
  auto* const one = newest_accepted();
  return one != nullptr && one->time != shown && one == one->by->goal() ? one : nullptr;
}

/// A place is a claim for as long as any owner claims it.
bool presence_plan::place::has_wrong_kind_for(const call& one) const {
  if (kind == joined_by::nothing || one.wants == intent::update_claim) return false;
  if (one.is_claim()) return kind != joined_by::claim;
  return kind != joined_by::track && std::ranges::none_of(calls, &call::is_claim);
}

/// Lets the remaining owner join again if the claim that has shared its place is gone.
void presence_plan::place::check_kind() {
  const auto* const one = newest_accepted();
  if (state == membership::listed && one != nullptr && has_wrong_kind_for(*one)) shown = 0;
}

bool presence_plan::place::is_unwanted() const {
  const auto is_lost_claim = [this](const call* one) {
    return one->wants == intent::update_claim && kind == joined_by::track;
  };
  return vacated != 0 && std::ranges::all_of(calls, is_lost_claim);
}

void presence_plan::place::may_have_joined(joined_by sent) {
  if (state == membership::listed && kind == joined_by::track) return; // Only a claim can lose.
  kind = kind == joined_by::nothing || kind == sent ? sent : joined_by::either;
  vacated = std::max(vacated, before_all_calls); // The actor must leave if a repetition fails.
}

/// Takes the result of the latest request for a place.
void presence_plan::learn(const open_request& sent, outcome result) {
  auto& here = *sent.where;
  here.line = traffic::idle;
  if (result == outcome::try_again) {
    here.line = traffic::paused;
    if (sent.what == operation::join) here.may_have_joined(sent.kind);
    if (!std::exchange(is_pausing_, true))
      todo_.pause = std::exchange(pause_, std::min(2 * pause_, longest_pause));
  } else if (sent.what == operation::leave || result == outcome::not_listed) {
    here.state = membership::left;
    here.kind = joined_by::nothing;
  } else if (result != outcome::rejected) {
    const bool has_joined = sent.what == operation::join && result == outcome::done;
    here.state = membership::listed;
    if (has_joined || here.kind == joined_by::nothing) here.kind = sent.kind;
    if (sent.what == operation::join && sent.kind == joined_by::claim) here.since = sent.since;
    if (result == outcome::done) pause_ = first_pause;
  }
}

void presence_plan::send(call& one, operation what) {
  auto& here = *one.where;
  if (one.state == progress::waiting) one.state = progress::sent;
  if (here.state != membership::listed) here.state = membership::unknown;
  const auto kind = one.is_claim() ? joined_by::claim : joined_by::track;
  await_reply({&here, one.time, what, kind, one.since},
              {here.name->first, here.name->second, one.data, one.is_claim(), one.since});
}

/// A leave waits neither for an earlier request, nor for the end of a pause.
void presence_plan::send_leave(place& here) {
  const auto earlier = requests_.find(here.last_request);
  if (earlier != requests_.end() && earlier->second.what == operation::join)
    here.may_have_joined(earlier->second.kind);
  here.state = membership::leaving;
  await_reply({&here, 0, operation::leave, joined_by::nothing},
              {here.name->first, here.name->second});
}

void presence_plan::await_reply(const open_request& sent, listing content) {
  sent.where->last_request = ++now_;
  sent.where->line = traffic::awaiting_reply;
  ++sent.where->open_requests;
  requests_.emplace(now_, sent);
  todo_.requests.push_back({now_, sent.what, std::move(content)});
}

void presence_plan::advance(place& here) {
  auto* const next = here.next_call();
  const bool may_join = next != nullptr && next->wants != intent::update_claim;
  if (here.state == membership::leaving) {
    if (may_join) return send(*next, operation::join); // A join does not wait for a leave.
    if (here.line == traffic::idle) send_leave(here);
  } else if (here.state != membership::left && here.is_unwanted()) {
    send_leave(here);
  } else if (next != nullptr && here.line == traffic::idle) {
    // A join renews a listed claim. An update would keep its time.
    const bool renews = next->is_claim() && next->since != here.since;
    const bool fits =
        here.state == membership::listed && !here.has_wrong_kind_for(*next) && !renews;
    send(*next, may_join && !fits ? operation::join : operation::update);
  }
}

/// The place of a released owner stays listed, but takes no memory. A later join finds it again.
void presence_plan::forget_if_unused(place& here) {
  if (here.open_requests != 0 || here.line != traffic::idle) return;
  if (!std::ranges::all_of(here.calls, &call::is_orphan)) return;
  if (!here.calls.empty()) has_forgotten_place_ = true;
  while (!here.calls.empty()) drop(*here.calls.back());
  places_.erase(places_.find(*here.name));
}

presence_plan::actions presence_plan::advance_changed() {
  std::ranges::sort(changed_, {}, &place::created);
  changed_.erase(std::unique(changed_.begin(), changed_.end()), changed_.end());
  for (auto* const here : changed_) {
    drop_orphans(*here);
    advance(*here);
    forget_if_unused(*here);
  }
  changed_.clear();
  return std::exchange(todo_, {});
}

} // namespace rollcall::actors

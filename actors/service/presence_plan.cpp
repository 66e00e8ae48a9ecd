#include "actors/service/presence_plan.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

/// The request waits neither for an earlier one, nor for the end of a pause.
void presence_plan::place::begin(operation what) {
  next = what;
  if (what == operation::leave) listed_as_claim.reset();
  in_flight = 0;
  is_due = true;
  is_paused = false;
}

presence_plan::actions presence_plan::set(listing wanted) {
  const auto known = std::ranges::find_if(places_, [&wanted](const place& one) {
    return one.wanted.topic == wanted.topic && one.wanted.key == wanted.key;
  });
  if (known == places_.end()) {
    places_.push_back({std::move(wanted)});
    return send_due({});
  }
  known->inherits_claim = &*known == goal() && known->wanted.is_claim && !wanted.is_claim;
  if (known->inherits_claim) wanted.is_claim = true;
  auto& here = *std::rotate(known, known + 1, places_.end());
  if (here.next != operation::join) here.superseded.reset();
  if (here.is_due && here.next == operation::update) here.superseded = std::move(here.wanted.data);
  const bool changes_kind = here.wanted.is_claim != wanted.is_claim;
  if (changes_kind) here.may_have_other_kind = true;
  if (changes_kind || here.next == operation::leave) {
    here.may_be_listed = true;
    here.begin(operation::join);
  }
  here.wanted = std::move(wanted);
  here.is_due = true;
  return send_due({});
}

presence_plan::actions presence_plan::untrack() {
  for (auto& one : places_)
    if (one.next != operation::leave) one.begin(operation::leave);
  return send_due({});
}

presence_plan::actions presence_plan::finish(std::uint64_t number, outcome result) {
  const auto here = std::ranges::find(places_, number, &place::in_flight);
  if (here == places_.end()) return {};
  here->in_flight = 0;
  actions todo;
  if (result == outcome::try_again) {
    here->is_due = here->is_paused = here->may_be_listed = true;
    if (!std::exchange(is_pausing_, true))
      todo.pause = std::exchange(pause_, std::min(2 * pause_, longest_pause));
  } else if (here->next == operation::leave) {
    places_.erase(here);
  } else if (result == outcome::done) {
    if (here->next == operation::join) here->superseded.reset();
    here->next = operation::update;
    here->may_have_other_kind = false;
    here->listed_as_claim = here->wanted.is_claim;
    pause_ = first_pause;
  } else if (result == outcome::already_listed) {
    here->leaves_first = here->may_have_other_kind;
    here->begin(here->leaves_first ? operation::join : operation::update);
  } else if (result == outcome::not_listed) {
    here->listed_as_claim.reset();
    if (!here->inherits_claim) here->begin(operation::join); // Only `claim` renews a lost claim.
  } else if (!here->is_due) {                                // Otherwise a later meta has its turn.
    todo.report_error = &*here == goal();
    if (auto earlier = std::exchange(here->superseded, {}); earlier && here->listed_as_claim) {
      here->wanted.data = std::move(*earlier);
      here->is_due = true;
    }
    if (here->next == operation::join) give_up_join(here);
  }
  return send_due(std::move(todo));
}

void presence_plan::give_up_join(std::vector<place>::iterator here) {
  if (here->listed_as_claim) {
    here->wanted.is_claim = *here->listed_as_claim;
    here->may_have_other_kind = false;
    here->next = operation::update;
  } else if (here->may_be_listed) {
    here->begin(operation::leave);
  } else {
    places_.erase(here);
  }
}

presence_plan::actions presence_plan::resume() {
  is_pausing_ = false;
  for (auto& one : places_) one.is_paused = false;
  return send_due({});
}

/// Returns the place of the latest call that was not rejected, or null.
const presence_plan::place* presence_plan::goal() const {
  for (auto one = places_.rbegin(); one != places_.rend(); ++one)
    if (one->next != operation::leave) return &*one;
  return nullptr;
}

void presence_plan::leave_old_places() {
  bool is_listed_later = false;
  for (auto one = places_.rbegin(); one != places_.rend(); ++one) {
    if (is_listed_later && one->next != operation::leave) one->begin(operation::leave);
    if (one->next == operation::update) is_listed_later = true;
  }
}

presence_plan::actions presence_plan::send_due(actions todo) {
  leave_old_places();
  const auto* const wanted = goal();
  for (auto& one : places_) {
    if (!one.is_due || one.is_paused || one.in_flight != 0) continue;
    if (one.next != operation::leave && &one != wanted) continue; // The actor has moved on.
    if (std::exchange(one.leaves_first, false) && one.next == operation::join) {
      one.listed_as_claim.reset();
      todo.requests.push_back({++requests_, operation::leave, one.wanted});
    }
    one.in_flight = ++requests_;
    one.is_due = false;
    todo.requests.push_back({one.in_flight, one.next, one.wanted});
  }
  return todo;
}

} // namespace rollcall::actors

// Judges a run by the model. Where steps race, or a request fails, more than one result is right.
#pragma once

#include "test/actors/service/search/model.hpp"

#include <algorithm>
#include <bitset>
#include <vector>

namespace plan_search {

enum class verb : std::uint8_t { set, claim, untrack, destroy, lose };
enum class verdict : std::uint8_t {
  open,
  done,
  rejected,
  not_restored, ///< It was done and then overwritten, and the shard has rejected its repetition.
};

struct step {
  verb what = verb::set;
  std::size_t owner = 0;
  std::size_t place = 0;
  std::uint64_t id = 0;      ///< It changes when the owner is constructed again.
  std::size_t last_rest = 0; ///< The steps before this one had finished when it was taken.
  verdict result = verdict::open;
  bool is_latest = true;
  bool was_repeated = false;
  bool was_overtaken = false;        ///< A later call had taken effect when this one was rejected.
  std::optional<entry> takes_over{}; ///< What a destroyed owner had left in that place.

  bool names(std::size_t other) const { return what <= verb::claim && place == other; }
};
using history = std::vector<step>;

/// Only `untrack` and a change between track and claim may remove a place that an owner wants.
inline bool may_leave(const history& steps, std::size_t place) {
  model state;
  std::array<bool, 2> kinds{};
  for (const auto& one : steps) {
    if (one.names(place)) kinds[one.what == verb::claim ? 1 : 0] = true;
    if (one.what == verb::untrack && (kinds[0] || kinds[1])) return true;
    if (one.what == verb::destroy || one.what == verb::untrack) state.destroy(one.owner);
    if (one.what <= verb::claim && one.result != verdict::rejected)
      state.set(one.owner, one.place, {});
  }
  return (kinds[0] && kinds[1]) || !(state.wants(0, place) || state.wants(1, place));
}

/// Searches for a reading of the steps under which the model lists what was seen.
class explanation {
public:
  explanation(const history& steps, const listings& seen) : steps_(steps), seen_(seen) {}

  bool exists() const { return from(0, {}); }

private:
  struct progress : model {
    std::bitset<64> has_lost; ///< By step. A rival may win before the calls that are unfinished.
  };

  bool from(std::size_t number, progress state) const {
    if (number == steps_.size()) return matches(state);
    for (auto i = number; i < steps_.size() && steps_[i].last_rest <= number; ++i) {
      if (steps_[i].what != verb::lose || state.has_lost[i]) continue;
      auto lost = state;
      lost.has_lost[i] = true;
      lost.lose_claim(steps_[i].place);
      if (steps_[i].last_rest == i) lost.listed[steps_[i].place].reset(); // Its kind was checked.
      if (from(number, lost)) return true;
    }
    const auto& one = steps_[number];
    if (one.what <= verb::claim) return after_call(number, state);
    if (one.what == verb::untrack) return after_untrack(number, state);
    if (one.what == verb::lose && !state.has_lost[number]) return false;
    if (one.what == verb::destroy) state.destroy(one.owner);
    return after(number, state);
  }

  bool after(std::size_t number, const progress& state) const { return from(number + 1, state); }
  bool races(std::size_t number) const {
    return std::ranges::count(steps_, steps_[number].last_rest, &step::last_rest) > 1;
  }

  bool after_call(std::size_t number, const progress& before) const {
    const auto& one = steps_[number];
    const auto as = [&](bool is_claim) {
      auto state = before;
      state.set(one.owner, one.place, {number, is_claim});
      return after(number, state);
    };
    if (one.result == verdict::rejected)
      return after(number, before) || (one.was_overtaken && as(one.what == verb::claim))
             || (one.was_repeated && after_renewal(number, before));
    // A claim that moves on at once need not bring back the lost claim of the other owner.
    const auto& other = before.wishes[1 - one.owner];
    if (races(number) && !one.is_latest && other && other->place == one.place
        && other->what.is_claim && as(false))
      return true;
    return as(one.what == verb::claim) || (follows_open_claim(number) && as(true));
  }

  /// The first attempt of a rejected call may have brought back what an owner wants there.
  bool after_renewal(std::size_t number, progress state) const {
    return std::ranges::any_of(state.wishes, [&](const auto& wish) {
      if (!wish || wish->place != steps_[number].place) return false;
      if (state.listed[wish->place] = wish->what; after(number, state)) return true;
      state.listed[wish->place] = entry{wish->what.call, steps_[number].what == verb::claim};
      return after(number, state);
    });
  }

  /// A `set` claims in place of a claim that has not taken effect.
  bool follows_open_claim(std::size_t number) const {
    const auto& one = steps_[number];
    for (auto i = one.last_rest; i < number; ++i)
      if (const auto& other = steps_[i]; other.what == verb::claim && other.owner == one.owner
                                         && other.place == one.place
                                         && other.result != verdict::done)
        return true;
    return false;
  }

  /// If an `untrack` races with other calls, the other owner may keep the place.
  bool after_untrack(std::size_t number, const progress& before) const {
    const auto owner = steps_[number].owner;
    auto state = before;
    state.untrack(owner);
    if (after(number, state)) return true;
    const auto wish = before.wishes[owner];
    if (!wish || !races(number)) return false;
    state.listed = before.listed;
    state.hand_over(wish->place, 1 - owner);
    if (after(number, state)) return true;
    // So may a newer call of an owner that has been destroyed meanwhile.
    for (auto i = std::max(steps_[number].last_rest, wish->what.call); i < number; ++i) {
      if (steps_[i].owner == owner || !steps_[i].names(wish->place)) continue;
      state.listed[wish->place] = {i, steps_[i].what == verb::claim || follows_open_claim(i)};
      if (steps_[i].result != verdict::rejected && after(number, state)) return true;
    }
    return false;
  }

  bool matches(const model& state) const {
    for (std::size_t place = 0; place < place_count; ++place)
      if (state.listed[place] != seen_[place] && !may_differ(place, state.listed[place]))
        return false;
    return true;
  }

  /// The plan cannot restore what the shard rejects, nor know how a destroyed owner was listed.
  bool may_differ(std::size_t place, const std::optional<entry>& wanted) const {
    const auto& seen = seen_[place];
    const bool only_in_kind = wanted && seen && wanted->call == seen->call;
    return std::ranges::any_of(steps_, [&](const step& one) {
      if (!one.names(place)) return false;
      if (one.result == verdict::not_restored) return true;
      if (!one.takes_over) return false;
      return (only_in_kind && one.takes_over->is_claim != (one.what == verb::claim))
             || (one.was_repeated && one.result == verdict::rejected);
    });
  }

  const history& steps_;
  const listings& seen_;
};

} // namespace plan_search

// What the calls of an actor's `own_presence` objects mean if each one finishes before the next.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace plan_search {

inline constexpr std::size_t owner_count = 2;
inline constexpr std::size_t place_count = 3;

struct entry {
  std::size_t call = 0; ///< Each call has its own meta.
  bool is_claim = false;

  bool operator==(const entry&) const = default;
};
using listings = std::array<std::optional<entry>, place_count>;

struct model {
  struct wish {
    std::size_t place = 0;
    entry what;
  };

  bool wants(std::size_t owner, std::size_t place) const {
    return wishes[owner] && wishes[owner]->place == place;
  }

  void set(std::size_t owner, std::size_t place, entry what) {
    const auto before = wishes[owner];
    const bool updates_claim = !what.is_claim && wants(owner, place) && before->what.is_claim;
    wishes[owner] = {place, {what.call, what.is_claim || updates_claim}};
    if (auto& here = listed[place])
      here = {what.call, what.is_claim || here->is_claim};
    else if (!updates_claim)
      here = what;
    if (before && before->place != place) hand_over(before->place, 1 - owner);
  }

  /// The place becomes what `heir` wants there, but a lost claim does not return.
  void hand_over(std::size_t place, std::size_t heir) {
    auto& here = listed[place];
    if (wants(heir, place) && (!wishes[heir]->what.is_claim || (here && here->is_claim)))
      here = wishes[heir]->what;
    else
      here.reset();
  }

  void untrack(std::size_t owner) {
    if (wishes[owner]) listed[wishes[owner]->place].reset();
    wishes[owner].reset();
  }

  void destroy(std::size_t owner) { wishes[owner].reset(); }

  void lose_claim(std::size_t place) {
    if (listed[place] && listed[place]->is_claim) listed[place].reset();
  }

  std::array<std::optional<wish>, owner_count> wishes;
  listings listed;
};

} // namespace plan_search

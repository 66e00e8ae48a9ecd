// For tests of merges: one copy of a slice, and deltas to merge into it.
#pragma once

#include "test/support/catch.hpp"
#include "test/crdt/world.hpp"

#include <algorithm>
#include <initializer_list>

namespace rollcall::crdt::merging {

inline const replica_id owner{"owner", {1, 1}}, other{"other", {2, 2}}, here{"here", {3, 3}};

inline birth born(dot d, std::string_view key, std::uint64_t actor = 1) {
  static const auto bytes = test::some_meta(0);
  return {d, "room", key, actor, bytes, std::nullopt, std::nullopt};
}

inline delta a_range(clock_value a, clock_value b, std::vector<birth> adds,
                     std::vector<dot> dead = {}) {
  return {owner, range{a, b, std::move(adds), std::move(dead)}};
}

inline delta a_part(std::uint64_t answer, clock_value x, clock_value y, clock_value a,
                    std::initializer_list<dot> known, std::vector<birth> adds) {
  part p{{owner, answer}, x, y, a, {}, std::move(adds)};
  for (auto d : known) p.known.push_back(d);
  return {owner, std::move(p)};
}

/// A copy of the slice of `owner`.
struct copy : test::checked_store {
  changes last;

  explicit copy(const limits& x = {}) : checked_store(here, x) { state.open(owner); }

  bool merge(const delta& d) {
    last.clear();
    const bool applied = state.merge(d, last).applied;
    publish(last);
    return applied;
  }
  std::vector<dot> dots() const {
    std::vector<dot> out;
    state.find(owner)->living.walk(0, UINT64_MAX,
                                   [&](dot d, handle) { return out.push_back(d), true; });
    return out;
  }
  clock_value prefix() const { return state.prefix(owner); }
};

using dots = std::vector<dot>;

} // namespace rollcall::crdt::merging

// Tells new presences from those that a diff only lists anew. Pure.
#pragma once

#include "rollcall/presence.hpp"

#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace rollcall::gateway {

/// Returns the joins whose presence does not also leave, as it does in an update or in the restart
/// of its shard. `prev_ref` says nothing about that: a node may first see a presence after its
/// update.
inline std::vector<const join*> new_joins(const topic_diff& changes) {
  std::set<std::tuple<const std::string&, const std::string&, std::uint64_t>> left;
  for (const auto& x : changes.leaves) left.emplace(x.key, x.who.replica.name, x.who.actor);
  std::vector<const join*> result;
  for (const auto& x : changes.joins)
    if (!left.contains({x.key, x.who.replica.name, x.who.actor})) result.push_back(&x);
  return result;
}

} // namespace rollcall::gateway

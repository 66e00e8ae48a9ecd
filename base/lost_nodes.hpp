// Selects the lost nodes that get metric series of their own.
#pragma once

#include "rollcall/stats.hpp"

#include <algorithm>
#include <cstddef>
#include <set>
#include <string_view>
#include <vector>

namespace rollcall {

/// A crash loop under ever new names must not fill Prometheus with series.
inline constexpr std::size_t max_named_lost_nodes = 32;

/// Returns the names of the nodes that have a replica that is down. If there are too many, those
/// that started first are named, which keeps the set stable. The views point into `replicas`.
inline std::set<std::string_view> named_lost_nodes(const std::vector<replica_state>& replicas) {
  std::vector<const replica_id*> lost;
  for (const auto& x : replicas)
    if (!x.up) lost.push_back(&x.id);
  std::sort(lost.begin(), lost.end(), [](auto* a, auto* b) { return a->inc < b->inc; });
  std::set<std::string_view> names;
  for (const auto* x : lost)
    if (names.size() < max_named_lost_nodes) names.insert(x->name);
  return names;
}

} // namespace rollcall

// What a subscriber of one shard knows from its diffs.
#pragma once

#include "rollcall/presence.hpp"
#include "sim/violation.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace rollcall::sim {

/// Requires that no two presences have the same key.
class subscriber_view {
public:
  /// S23: the join of an update names the leave beside it.
  void apply(const diff& changes) {
    for (const auto& topic : changes) {
      std::map<std::string, ref> updated;
      for (const auto& left : topic.leaves) {
        if (keys_.erase(left.key) == 0) throw violation("S10: the leave of an unknown presence");
        sums_[left.who.replica.name] -= hash(left.ref);
        if (left.reason == leave_reason::updated) updated.emplace(left.key, left.ref);
      }
      for (const auto& joined : topic.joins) {
        if (!keys_.insert(joined.key).second) throw violation("S10: a presence joins twice");
        sums_[joined.who.replica.name] += hash(joined.ref);
        if (const auto left = updated.find(joined.key);
            left != updated.end() && joined.prev_ref == left->second)
          updated.erase(left);
      }
      if (!updated.empty()) throw violation("S23: no join names the leave of an update");
    }
  }

  bool has(const std::string& key) const { return keys_.contains(key); }
  /// Two views have the same presences of that node if their sums are equal.
  std::uint64_t sum_of(const std::string& node) { return sums_[node]; }

private:
  static std::uint64_t hash(const ref& x) noexcept {
    const auto mixed = (x.inc.start_us << 32U | x.clock) * 0x9E3779B97F4A7C15U;
    return mixed ^ mixed >> 29U;
  }

  std::set<std::string> keys_;
  std::map<std::string, std::uint64_t> sums_;
};

} // namespace rollcall::sim

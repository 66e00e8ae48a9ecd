// The incarnations that a tracker's shards have had in this process.
//
// The earlier ones count, too, since the leaves after a shard's restart still name them.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/presence.hpp"

#include <cstddef>
#include <mutex>
#include <set>
#include <vector>

namespace rollcall::actors {

class own_incarnations {
public:
  /// A follower would have to stall for that many restarts of one shard to see an older one.
  static constexpr std::size_t max_per_shard = 256;

  explicit own_incarnations(std::size_t shards) : by_shard_(shards) {}

  void add(std::size_t shard, const incarnation& latest) {
    const std::lock_guard guard{mutex_};
    if (!all_.insert(latest).second) return;
    auto& own = by_shard_[shard];
    own.push_back(latest);
    if (own.size() <= max_per_shard) return;
    all_.erase(own.front());
    own.erase(own.begin());
  }
  bool contains(const incarnation& which) const {
    const std::lock_guard guard{mutex_};
    return all_.contains(which);
  }

private:
  mutable std::mutex mutex_;
  std::set<incarnation> all_;
  std::vector<std::vector<incarnation>> by_shard_; ///< The oldest comes first.
};

} // namespace rollcall::actors

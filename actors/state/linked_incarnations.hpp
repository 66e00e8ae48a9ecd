// The incarnations of other nodes' shards to which a tracker's shards can send a request.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/presence.hpp"

#include <algorithm>
#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

namespace rollcall::actors {

class linked_incarnations {
public:
  explicit linked_incarnations(std::size_t shards) : by_shard_(shards) {}

  void set(std::size_t shard, std::vector<incarnation> all) {
    std::ranges::sort(all);
    const std::lock_guard guard{mutex_};
    by_shard_[shard].swap(all);
  }
  bool contains(const incarnation& which) const {
    const std::lock_guard guard{mutex_};
    return std::ranges::any_of(
        by_shard_, [&](const auto& all) { return std::ranges::binary_search(all, which); });
  }

private:
  mutable std::mutex mutex_;
  std::vector<std::vector<incarnation>> by_shard_; ///< Each is sorted.
};

} // namespace rollcall::actors

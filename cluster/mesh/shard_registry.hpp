// The shards that are attached to a node's endpoint, and the peers that they are behind.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/wire/hello.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::cluster {

/// `Handle` is what the driver needs to reach a shard.
template <class Handle>
class shard_registry {
public:
  struct entry {
    std::uint32_t shard = 0;
    hello::tracker about;
    Handle handle;
    std::vector<std::string> behind{};
  };

  /// Replaces a shard that has the same tracker and number.
  void attach(const hello::tracker& about, std::uint32_t shard, Handle handle) {
    auto& pool = pools_[about.name];
    const auto at = std::ranges::lower_bound(pool, shard, {}, &entry::shard);
    entry fresh{shard, about, std::move(handle)};
    if (at != pool.end() && at->shard == shard)
      *at = std::move(fresh);
    else
      pool.insert(at, std::move(fresh));
  }

  /// Removes the entries that match, and returns their handles.
  std::vector<Handle> detach_if(const auto& matches) {
    std::vector<Handle> removed;
    for (auto& [tracker, pool] : pools_) {
      for (const auto& one : pool)
        if (matches(one)) removed.push_back(one.handle);
      std::erase_if(pool, matches);
    }
    std::erase_if(pools_, [](const auto& pool) { return pool.second.empty(); });
    return removed;
  }

  /// Returns the shards of a tracker, in the order of their numbers.
  std::span<const entry> pool_of(std::string_view tracker) const {
    const auto found = pools_.find(tracker);
    return found == pools_.end() ? std::span<const entry>{} : found->second;
  }

  const Handle* find(std::string_view tracker, std::uint32_t shard) const {
    const auto pool = pool_of(tracker);
    const auto at = std::ranges::lower_bound(pool, shard, {}, &entry::shard);
    return at != pool.end() && at->shard == shard ? &at->handle : nullptr;
  }

  void for_each(const auto& visit) const {
    for (const auto& [tracker, pool] : pools_)
      for (const auto& one : pool) visit(one.handle);
  }

  std::vector<hello::tracker> trackers() const {
    std::vector<hello::tracker> result;
    result.reserve(pools_.size());
    for (const auto& [tracker, pool] : pools_) result.push_back(pool.front().about);
    return result;
  }

  /// Sets the peers that a shard is behind. Returns those that no shard was behind before.
  std::vector<std::string> set_behind(std::string_view tracker, std::uint32_t shard,
                                      std::vector<std::string> peers) {
    const auto pool = pools_.find(tracker);
    if (pool == pools_.end()) return {};
    const auto at = std::ranges::find(pool->second, shard, &entry::shard);
    if (at == pool->second.end() || at->behind == peers) return {};
    const auto known = peers_behind();
    at->behind = peers;
    std::erase_if(peers, [&](const std::string& peer) { return known.contains(peer); });
    return peers;
  }

  /// Returns the peers that any shard is behind.
  std::set<std::string> peers_behind() const {
    std::set<std::string> result;
    for (const auto& [tracker, pool] : pools_)
      for (const auto& one : pool) result.insert(one.behind.begin(), one.behind.end());
    return result;
  }

private:
  std::map<std::string, std::vector<entry>, std::less<>> pools_; ///< No pool is empty.
};

} // namespace rollcall::cluster

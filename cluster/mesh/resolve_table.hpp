// The open requests for handles of actors. A request consists of queries to one peer, or to the
// shards of one tracker. It ends once: with its last response, or with its first failure.
//
// Pure. Thread-safety: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace rollcall::cluster {

/// `Caller` is what the driver needs to reply. A target is the driver's number for a peer or shard.
template <class Handle, class Caller>
class resolve_table {
public:
  using target_id = std::uint64_t;
  struct result {
    Caller caller;
    std::vector<Handle> handles; ///< They are in the order of the queries.
  };

  /// Opens a request with one query for each element, and returns its ID. Requires at least one.
  std::uint64_t open(Caller caller, const std::vector<target_id>& targets) {
    request fresh{{std::move(caller), std::vector<Handle>(targets.size())}, {}};
    for (std::size_t i = 0; i < targets.size(); ++i) {
      fresh.awaited.emplace(i, targets[i]);
      ++open_queries_[targets[i]];
    }
    requests_.emplace(++last_id_, std::move(fresh));
    return last_id_;
  }

  /// Returns true if no target has `limit` unanswered queries yet.
  bool has_room(const std::vector<target_id>& targets, std::size_t limit) const {
    return std::ranges::all_of(targets, [&](target_id target) {
      const auto found = open_queries_.find(target);
      return (found == open_queries_.end() ? 0 : found->second) < limit;
    });
  }

  /// Returns the result if this response completes it. Requires at most one response per query.
  std::optional<result> on_response(std::uint64_t id, std::size_t query, Handle handle) {
    const auto found = requests_.find(id);
    if (found == requests_.end()) return std::nullopt;
    found->second.so_far.handles[query] = std::move(handle);
    release(found->second.awaited.extract(query).mapped());
    if (!found->second.awaited.empty()) return std::nullopt;
    return std::move(requests_.extract(found).mapped().so_far);
  }

  /// Returns the caller, unless the request has already ended.
  std::optional<Caller> fail(std::uint64_t id) {
    auto ended = requests_.extract(id);
    if (!ended) return std::nullopt;
    for (const auto& [query, target] : ended.mapped().awaited) release(target);
    return std::move(ended.mapped().so_far.caller);
  }

  /// Returns the IDs of the requests that await a response of that target.
  std::vector<std::uint64_t> awaiting(target_id target) const {
    std::vector<std::uint64_t> ids;
    const auto matches = [target](const auto& query) { return query.second == target; };
    for (const auto& [id, one] : requests_)
      if (std::ranges::any_of(one.awaited, matches)) ids.push_back(id);
    return ids;
  }

private:
  struct request {
    result so_far;
    std::map<std::size_t, target_id> awaited;
  };

  void release(target_id target) {
    if (--open_queries_.at(target) == 0) open_queries_.erase(target);
  }

  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, request> requests_;
  std::map<target_id, std::size_t> open_queries_;
};

} // namespace rollcall::cluster

// Finds the actors of a topic that receive a `dispatch`.
//
// A topic may be full of presences to which this node sends nothing: leases, browsers, further
// keys of one actor, and the actors of other nodes. The first look-up scans the topic. If such
// presences are the majority, the index keeps the result and updates it with each change. So a
// dispatch costs as much as its local receivers, and a topic without dispatches costs nothing.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "crdt/store.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace rollcall::actors {

struct topic_receivers {
  std::vector<std::uint64_t> local;          ///< The IDs of this replica's actors, each once.
  std::map<std::string, std::size_t> remote; ///< The number of actors on each other node.
};

class receiver_index {
public:
  /// A topic with fewer presences is scanned for each look-up.
  static constexpr std::size_t min_presences = 64;

  /// Requires that all changes of `state` were published and passed to `update`.
  topic_receivers find(const crdt::store& state, std::string_view topic);
  void update(const crdt::presence_table&, const crdt::changes&);
  /// Call it when presences have changed their replica without a report.
  void clear() noexcept {
    topics_.clear();
    indexed_actors_ = 0;
  }

  std::size_t indexed_topics() const noexcept { return topics_.size(); }
  /// Returns an estimate of the heap memory in use, with the allocator's overhead.
  std::size_t memory_bytes() const noexcept { return 512 * topics_.size() + 44 * indexed_actors_; }

private:
  struct entry {
    /// Counts the presences of each actor that takes messages.
    using actor_counts = std::unordered_map<std::uint64_t, std::size_t>;

    void add(const presence_view&);
    void remove(const presence_view&);
    topic_receivers receivers(const replica_id& self) const;

    std::size_t presences = 0;       ///< Includes those that receive nothing.
    std::size_t distinct_actors = 0; ///< The sum of the sizes of `actors`.
    std::unordered_map<replica_id, actor_counts> actors;
  };

  std::map<std::string, entry, std::less<>> topics_;
  std::size_t indexed_actors_ = 0; ///< The sum of `distinct_actors` over all topics.
};

} // namespace rollcall::actors

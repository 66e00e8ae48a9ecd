// Chooses the key that gets an `ask_any`: the keys of a topic take turns.
//
// A round is a circle. Each node has one slot for each of its keys, at equal distances, so the
// nodes alternate. A node gives its slots to its keys in the order of their hashes. In the order of
// names, new workers with ever higher numbers would keep the round from ending.
//
// A topic may be full of keys that cannot have a turn: leases, browsers, and the keys of nodes that
// drain or are unreachable. So the first request indexes the topic's actors by node, and the index
// follows each change until the topic is empty.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "crdt/store.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::actors {

class key_rotation {
public:
  using key_set = std::set<std::string, std::less<>>;
  using node_filter = std::function<bool(const replica_id&)>;

  /// `seed` chooses the order. It must be random, or all nodes that have just started would ask the
  /// same key.
  explicit key_rotation(std::uint64_t seed) : seed_(seed) {}

  /// Returns the next key that has an actor on a usable node, and is not in `tried`. It returns the
  /// key of a draining node only if there is no other.
  /// Requires that all published changes were passed to `update`. Complexity: O(nodes * log n),
  /// and the same for each slot that it skips because its key was tried or is on several nodes.
  std::optional<std::string> next(const crdt::store&, const std::string& topic,
                                  const node_filter& is_usable, const key_set& tried);
  void update(const crdt::presence_table&, const crdt::changes&);
  /// Call it when presences have changed their replica without a report.
  void clear() noexcept {
    topics_.clear();
    presences_ = 0;
  }
  /// Returns an estimate of the heap memory in use, for short keys.
  std::size_t memory_bytes() const noexcept { return 384 * topics_.size() + 96 * presences_; }

private:
  using hashed_key = std::pair<std::uint64_t, std::string>;

  struct node_index {
    std::uint64_t gap_to_next_slot(std::uint64_t position) const;
    const hashed_key& take_turn();

    std::map<hashed_key, std::size_t> keys; ///< Counts the presences of each key. Is never empty.
    std::uint64_t first_slot = 0;
    hashed_key last_key;
  };

  struct topic_index {
    std::size_t presences = 0; ///< Includes those without an actor.
    std::map<replica_id, node_index> nodes;
    /// The last slot of the nodes that do not drain, and the last one of those that do.
    std::array<std::uint64_t, 2> position{};
  };

  static const std::string* next_of(const std::vector<node_index*>&, std::uint64_t& position,
                                    const key_set& tried);
  topic_index* index_of(const crdt::presence_table&, const std::string& topic);
  void add(topic_index&, const presence_view&);
  void remove(topic_index&, const presence_view&) const;

  std::uint64_t seed_;
  std::uint64_t nodes_added_ = 0;
  std::size_t presences_ = 0; ///< The sum over all topics.
  std::map<std::string, topic_index, std::less<>> topics_;
};

} // namespace rollcall::actors

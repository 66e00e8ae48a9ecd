// Chooses the key that gets an `ask_any`: the keys of a topic take turns.
//
// A round is a circle. Each node has one slot for each of its keys, at equal distances, so the
// nodes alternate. A node gives its slots to its keys in the order of their hashes. In the order of
// names, new workers with ever higher numbers would keep the round from ending.
//
// A node or a key that is busy loses its turn: see key_load.hpp. A request with an ID takes no
// turn: see sticky_hash.hpp.
//
// A topic may be full of keys that cannot have a turn: leases, browsers, and the keys of nodes that
// drain or are unreachable. So the first request indexes the topic's actors by node, and the index
// follows each change until the topic is empty.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/shard/routing/key_load.hpp"
#include "crdt/store.hpp"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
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

  /// A request counts as load until it is passed to `finish`.
  struct choice {
    std::string key;
    std::shared_ptr<key_load> load;
  };

  /// Returns the next key that has an actor on a usable node, and is not in `tried`. It returns the
  /// key of a draining node only if there is no other.
  /// Requires that all published changes were passed to `update`. Complexity: O(nodes * log n),
  /// and the same for each slot that it skips because its key was tried, is on several nodes, or is
  /// one of up to 16 busy ones.
  /// With an ID, it returns the key that has the highest weight for it. Complexity: O(n).
  std::optional<choice> next(const crdt::store&, const std::string& topic,
                             const node_filter& is_usable, const key_set& tried,
                             const std::optional<std::string>& id);
  void finish(const std::string& topic, const choice&, bool has_failed);
  void update(const crdt::presence_table&, const crdt::changes&);
  /// Call it when presences have changed their replica without a report.
  void clear() noexcept {
    topics_.clear();
    presences_ = 0;
  }
  /// Returns an estimate of the heap memory in use, for short keys.
  std::size_t memory_bytes() const noexcept { return 448 * topics_.size() + 144 * presences_; }

private:
  using hashed_key = std::pair<std::uint64_t, std::string>;

  struct key_entry {
    std::size_t presences = 0;
    std::size_t place = 0;            ///< In `points` and `entries`.
    std::shared_ptr<key_load> load{}; ///< Is null until its first request.
  };
  using key_map = std::map<hashed_key, key_entry>;

  struct node_index {
    std::uint64_t gap_to_next_slot(std::uint64_t position) const;
    key_map::value_type& take_turn();

    key_map keys; ///< Is never empty.
    /// A hash of each key that is equal on all nodes. An array is the fastest to scan.
    std::vector<std::uint64_t> points;
    std::vector<key_map::value_type*> entries;
    std::shared_ptr<request_load> load =
        std::make_shared<request_load>(); ///< The sum over its keys.
    std::uint64_t first_slot = 0;
    hashed_key last_key;
  };

  struct topic_index {
    std::size_t presences = 0; ///< Includes those without an actor.
    std::map<replica_id, node_index> nodes;
    /// The last slot of the nodes that do not drain, and the last one of those that do.
    std::array<std::uint64_t, 2> position{};
    recent_failures failures;
  };

  struct found_key {
    node_index* node = nullptr;
    key_map::value_type* entry = nullptr;
  };
  using node_list = std::vector<node_index*>;

  static found_key next_of(const node_list&, std::uint64_t& position, const key_set& tried);
  static found_key next_not_busy(const node_list&, std::uint64_t& position, const key_set& tried,
                                 bool is_probe);
  static found_key heaviest_of(const node_list&, std::string_view id, const key_set& tried);
  static choice count(topic_index&, const node_list&, found_key);
  topic_index* index_of(const crdt::presence_table&, const std::string& topic);
  void add(topic_index&, const presence_view&);
  void remove(topic_index&, const presence_view&) const;

  std::uint64_t seed_;
  std::uint64_t nodes_added_ = 0;
  std::size_t presences_ = 0; ///< The sum over all topics.
  std::map<std::string, topic_index, std::less<>> topics_;
};

} // namespace rollcall::actors

// Chooses the key that gets an `ask_any`: the keys of a topic take turns.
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

namespace rollcall::actors {

class key_rotation {
public:
  using key_set = std::set<std::string, std::less<>>;
  using node_filter = std::function<bool(const replica_id&)>;

  /// `offset` chooses the first key of each topic. It must be random, or all nodes that have just
  /// started would ask the same key.
  explicit key_rotation(std::uint64_t offset) : offset_(offset) {}

  /// Returns the next key that has an actor on a usable node, and is not in `tried`. It returns the
  /// key of a draining node only if there is no other.
  /// Requires that all published changes were passed to `update`. Complexity: O(nodes * log n).
  std::optional<std::string> next(const crdt::store&, const std::string& topic,
                                  const node_filter& is_usable, const key_set& tried);
  void update(const crdt::presence_table&, const crdt::changes&);
  /// Call it when presences have changed their replica without a report.
  void clear() noexcept {
    topics_.clear();
    presences_ = 0;
  }
  /// Returns an estimate of the heap memory in use, for short keys.
  std::size_t memory_bytes() const noexcept { return 320 * topics_.size() + 80 * presences_; }

private:
  struct topic_index {
    void add(const presence_view&);
    void remove(const presence_view&);
    const std::string* first_after(const std::string& key, const node_filter& is_wanted) const;

    std::size_t presences = 0; ///< Includes those without an actor.
    std::map<replica_id, std::multiset<std::string, std::less<>>> keys;
    /// The last key on the nodes that do not drain, and the last one on those that do.
    std::array<std::string, 2> last_key;
  };

  topic_index* index_of(const crdt::presence_table&, const std::string& topic);

  std::uint64_t offset_;
  std::size_t presences_ = 0; ///< The sum over all topics.
  std::map<std::string, topic_index, std::less<>> topics_;
};

} // namespace rollcall::actors

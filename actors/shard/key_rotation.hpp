// Chooses the key that gets an `ask_any`: the keys of a topic take turns.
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

  /// `offset` chooses the first key of each topic. It must be random, or all nodes that have just
  /// started would ask the same key.
  explicit key_rotation(std::uint64_t offset) : offset_(offset) {}

  /// Returns the next key that has an actor and is not in `tried`. It returns the key of a draining
  /// node only if there is no other. Complexity: O(log n), plus the presences that it skips.
  std::optional<std::string> next(const crdt::store&, const std::string& topic,
                                  const key_set& tried);

private:
  std::uint64_t offset_;
  /// By topic: the last key on the nodes that do not drain, and the last one on those that do.
  std::map<std::string, std::array<std::string, 2>> last_key_;
  std::size_t prune_at_ = 0; ///< The size at which the topics that have become empty are dropped.
};

} // namespace rollcall::actors

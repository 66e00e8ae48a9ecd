// What a starting node remembers of the copies that it has dropped. If it has missed their drain, a
// peer passes them on, and that peer may have missed leaves which this node has already reported.
#pragma once

#include "cluster/gossip/drain_table.hpp"

#include <algorithm>
#include <list>
#include <vector>

namespace rollcall::cluster {

class dropped_copies {
public:
  /// Forgets the oldest copies if all of them together exceed the limits.
  void remember(const crdt::remote_slice& copy, const crdt::presence_table& table,
                const limits& bounds, instant now) {
    if (!copy.is_whole()) return; // A key that it lacks may never have left.
    auto& last = copies_.emplace_back(entry{copy.id, now, copy.prefix, {}});
    last.keys.reserve(copy.living.size());
    copy.living.walk(0, ~crdt::dot{0}, [&](crdt::dot /*dot*/, crdt::handle presence) {
      last.keys.push_back(crdt::hash_of_key(table.as_birth(presence)));
      return true;
    });
    std::ranges::sort(last.keys);
    keys_ += last.keys.size();
    while (copies_.size() > bounds.max_replicas || keys_ > bounds.max_presences) forget_oldest();
  }

  /// Returns a piece of a snapshot without the keys that are known to have left. A key that has
  /// only updated or reconnected stays, because the peer may lack its new presence.
  crdt::delta without_leaves(crdt::delta piece) const {
    for (const auto& copy : copies_)
      if (copy.id == piece.slice)
        std::erase_if(std::get<crdt::part>(piece.what).adds, [&](const crdt::birth& x) {
          return x.dot <= copy.prefix
                 && !std::ranges::binary_search(copy.keys, crdt::hash_of_key(x));
        });
    return piece;
  }

  void forget_expired(const crdt::store& state, instant now) {
    while (!copies_.empty() && now - copies_.front().since > starting_period
           && !state.leaving(copies_.front().id))
      forget_oldest();
  }

private:
  struct entry {
    replica_id id;
    instant since{0};
    crdt::clock_value prefix = 0;
    std::vector<std::uint64_t> keys; ///< The sorted hashes of the keys that were still present.
  };

  void forget_oldest() {
    keys_ -= copies_.front().keys.size();
    copies_.pop_front();
  }

  std::list<entry> copies_;
  std::size_t keys_ = 0;
};

} // namespace rollcall::cluster

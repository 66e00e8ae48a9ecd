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
  void remember(const crdt::remote_slice& copy, const limits& bounds, instant now) {
    auto& last = copies_.emplace_back(entry{copy.id, now, copy.prefix, copy.beyond, {}});
    copy.living.walk(0, ~crdt::dot{0}, [&](crdt::dot dot, crdt::handle /*presence*/) {
      if (!copy.pending.contains(dot)) last.living.push_back(dot);
      return true;
    });
    dots_ += last.living.size();
    while (copies_.size() > bounds.max_replicas || dots_ > bounds.max_presences) forget_oldest();
  }

  /// Returns a piece of a snapshot without the presences that are known to have left.
  crdt::delta without_leaves(crdt::delta piece) const {
    for (const auto& copy : copies_)
      if (copy.id == piece.slice)
        std::erase_if(std::get<crdt::part>(piece.what).adds, [&](const crdt::birth& x) {
          return (x.dot <= copy.prefix || copy.beyond.contains(x.dot))
                 && !std::ranges::binary_search(copy.living, x.dot);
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
    crdt::interval_set beyond;
    std::vector<crdt::dot> living;
  };

  void forget_oldest() {
    dots_ -= copies_.front().living.size();
    copies_.pop_front();
  }

  std::list<entry> copies_;
  std::size_t dots_ = 0;
};

} // namespace rollcall::cluster

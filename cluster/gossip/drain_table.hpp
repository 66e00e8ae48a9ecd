// What `drain_transfer` knows of the drains of other nodes. `drains` reports to this table, and
// `sender` reads the offers from it.
#pragma once

#include "cluster/gossip/shard_context.hpp"

#include <algorithm>
#include <list>
#include <map>
#include <vector>

namespace rollcall::cluster {

class drain_table {
public:
  explicit drain_table(const shard_context& ctx) : ctx_(ctx) {}

  void note_frame() { starting_until_ = std::min(starting_until_, ctx_.now + starting_period); }
  /// Only a node that is starting accepts offers of drained slices.
  bool is_starting() const noexcept { return ctx_.now < starting_until_; }

  /// The peer has announced its drain. Unless we had its slice by then, we may lack takeovers.
  void note_drain(const peer_life& life) {
    if (life.is_synced() || !drains_.contains(life.id)) add(life.id, life.is_synced());
  }
  /// We know which presences of the slice have moved, or will not ask for them again.
  void settle(const replica_id& id) { add(id, true); }
  bool is_settled(const replica_id& id) const {
    const auto i = drains_.find(id);
    return i != drains_.end() && i->second.is_settled;
  }

  /// Returns the slices that the peer should request if it is starting.
  clock_list offers(const peer& p) const {
    clock_list result;
    if (!p.up() || ctx_.now - p.life->first_frame >= starting_period) return result;
    for (const auto& [id, drain] : drains_) {
      if (result.size() == format::max_leaving) break;
      if (!drain.is_settled && ctx_.now - drain.since < time_to_settle) continue;
      const auto* copy = ctx_.st.any_copy(id);
      if (copy != nullptr && copy->shown && !copy->living.empty())
        result.emplace_back(id, copy->prefix);
    }
    return result;
  }

  /// Call it before a copy is dropped. If a starting node has missed its drain, a peer passes it
  /// on, and that peer may have missed leaves which this node has already reported.
  void note_dropped(const crdt::remote_slice& copy) {
    if (!is_starting() || is_settled(copy.id)) return;
    if (!copy.is_whole()) return; // A key that it lacks may never have left.
    auto& last = copies_.emplace_back(dropped_copy{copy.id, ctx_.now, copy.prefix, {}});
    last.keys.reserve(copy.living.size());
    copy.living.walk(0, ~crdt::dot{0}, [&](crdt::dot /*dot*/, crdt::handle presence) {
      last.keys.push_back(crdt::hash_of_key(ctx_.st.table().as_birth(presence)));
      return true;
    });
    std::ranges::sort(last.keys);
    keys_ += last.keys.size();
    while (copies_.size() > ctx_.opt.limits.max_replicas || keys_ > ctx_.opt.limits.max_presences)
      forget_oldest_copy();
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

  void forget_expired() {
    const auto has_expired = [this](const replica_id& id, instant since) {
      return ctx_.now - since > starting_period && !ctx_.st.leaving(id);
    };
    std::erase_if(drains_, [&](const auto& x) { return has_expired(x.first, x.second.since); });
    while (!copies_.empty() && has_expired(copies_.front().id, copies_.front().since))
      forget_oldest_copy();
  }

private:
  /// A node counts as starting for this long after its first frame. That is more than the readiness
  /// check waits for a link or a stalled peer.
  static constexpr instant starting_period{60'000};
  /// If no peer has told us of takeovers by then, our own view is probably the best one.
  static constexpr instant time_to_settle{1000};
  /// Leaves room for drains that have just expired.
  static constexpr std::size_t max_drains = 4 * format::max_leaving;

  struct entry {
    instant since{0};
    bool is_settled = false;
  };
  struct dropped_copy {
    replica_id id;
    instant since{0};
    crdt::clock_value prefix = 0;
    std::vector<std::uint64_t> keys; ///< The sorted hashes of the keys that were still present.
  };

  void add(const replica_id& id, bool settled) {
    const auto is_older = [](auto& a, auto& b) { return a.second.since < b.second.since; };
    if (drains_.size() == max_drains)
      drains_.erase(std::min_element(drains_.begin(), drains_.end(), is_older));
    drains_[id] = {ctx_.now, settled};
  }
  void forget_oldest_copy() {
    keys_ -= copies_.front().keys.size();
    copies_.pop_front();
  }

  const shard_context& ctx_;
  instant starting_until_ = instant::max();
  std::map<replica_id, entry> drains_;
  std::list<dropped_copy> copies_;
  std::size_t keys_ = 0; ///< The number of keys in `copies_`.
};

} // namespace rollcall::cluster

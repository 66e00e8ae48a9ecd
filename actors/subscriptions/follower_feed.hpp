// Serves the groups of followers in a shard, and knows which of them have something to send.
//
// A follower never gets a state. Its first diff has all presences as joins, and the diffs that it
// misses are combined into one. Its messages and its credit are those of any subscriber.
//
// Thread-safety: none.
#pragma once

#include "actors/subscriptions/follower_group.hpp"
#include "actors/subscriptions/subscriber_feed.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

namespace rollcall::actors {

class follower_feed final : private follower_group::host {
public:
  /// `on_combined` is called with the number of followers that could not take each diff.
  follower_feed(subscriber_feed& sender, const limits&, subscription_table&, long_copies&,
                std::function<void(std::size_t)> on_combined);

  /// Starts to serve this table. The followers that exist already get `since_restart`.
  void open(const crdt::presence_table&, diff since_restart);

  // These two require that all changes of the table were passed to `add`.
  /// Lets followers have their first diffs.
  void set_ready();
  /// Lets this follower have its first diff, if its claim is confirmed and the tracker is ready.
  void start(subscriber&);

  /// Flushes all groups, and serves some of the followers that wait for a copy.
  void serve();

  /// Call it before the follower leaves the table.
  void remove(subscriber&);
  /// A follower that is behind has acknowledged all diffs.
  void catch_up(subscriber&);
  void add(follower_group&, const shared_diff&);
  /// Call it now and then: see `follower_group::forget_copies`.
  void forget_copies();

  /// Returns true if a group has something to flush.
  bool is_open() const noexcept { return !open_.empty(); }
  /// Returns true if `serve` has something to do.
  bool has_work() const;
  /// Returns about how many messages `flush` would send.
  std::size_t receivers() const noexcept { return receivers_; }
  /// Counts the diffs and followers that were added since the last flush of all groups.
  std::size_t additions() const noexcept { return additions_.size(); }
  /// Returns true if a diff for the actor may be unsent, or one of the additions from `from` on.
  bool delays_reply(std::uint64_t actor, std::size_t from) const;

  void flush();
  /// Flushes the groups of the additions in that range.
  void flush(std::size_t from, std::size_t to);
  /// Flushes the groups in which the actor is.
  void flush_for(std::uint64_t actor);

private:
  using groups = std::map<std::uint64_t, follower_group*>; ///< The key is the group's ID.

  bool offer(subscriber&, const shared_diff&, std::size_t bytes) override;
  void send(subscriber&, const shared_diff&, std::size_t bytes) override;
  void copy(follower_group&, std::vector<presence_list>) override;
  void note_combined(std::size_t followers) override { on_combined_(followers); }

  void keep_moves_in_order(std::uint64_t group, const diff&);
  std::vector<const follower_group*> open_groups_of(std::uint64_t actor) const;
  void note_addition(follower_group&);
  void flush_group(std::uint64_t id);

  subscriber_feed& sender_;
  const limits& limits_;
  subscription_table& subscriptions_;
  long_copies& copies_;
  std::function<void(std::size_t)> on_combined_;
  const crdt::presence_table* table_ = nullptr;
  bool is_ready_ = false;
  groups open_;
  groups with_waiting_;
  groups with_copies_;
  std::vector<std::uint64_t> additions_; ///< The IDs of their groups.
  std::size_t end_of_merged_ = 0;        ///< No addition from here on is a diff that waits.
  std::size_t receivers_ = 0;
  /// For each group, the messages that single diffs take since the last flush of all groups.
  std::map<std::uint64_t, std::size_t> unmerged_cost_;
  /// A collision of hashes can only end a batch early, or let a move share one diff.
  struct batched_change {
    std::size_t key_hash;
    bool joins;
    std::size_t topic_hash;
    std::uint64_t group;

    auto operator<=>(const batched_change&) const = default;
  };
  std::set<batched_change> changes_;
};

} // namespace rollcall::actors

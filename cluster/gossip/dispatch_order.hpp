// Keeps a dispatched message from overtaking the changes that its node had acknowledged.
//
// The sender stamps the message with the clock of each of its shards, and has their unsent changes
// pushed. The receiver holds the message until each of its shards shows those changes. Messages of
// one node keep their order, and do not wait for those of other nodes.
//
// Pure: no actor, no clock. The caller passes messages between the shards.
#pragma once

#include "cluster/gossip/gossip.hpp"
#include "cluster/wire/stamp.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace rollcall::cluster {

/// What one shard tells the other shards of its tracker. Thread-safety: any thread.
class shard_progress {
public:
  // -- for the shard itself

  /// Call it when an incarnation starts. Nothing waits for a shard that has never started.
  void restart();
  /// Call it after readers see a step, and before its reply. Returns the shards that must call
  /// `dispatch_order::release`.
  std::set<std::uint32_t> update(const gossip&, std::span<const visible_progress>);
  /// Returns the nodes for an `op_push`.
  std::vector<std::string> take_push_requests();

private:
  friend class dispatch_order;

  void record(const visible_progress&);
  /// If the result is false, `update` will return `waiter`.
  bool shows(const std::string& node, const shard_clock&, std::uint32_t waiter);

  std::mutex mutex_;
  bool started_ = false;
  std::uint64_t start_us_ = 0;
  crdt::clock_value clock_ = 0;
  bool has_unsent_ = false;
  std::set<std::string> push_to_;
  std::map<std::string, visible_progress> peers_;
  std::deque<std::string> ended_; ///< The peers that have shut down, oldest first.
  std::set<std::uint32_t> waiters_;
};

struct stamped_message {
  std::string topic;
  std::string content;
  std::string stamp{};      ///< It may be empty.
  std::uint64_t number = 0; ///< `hold` numbers the messages of all nodes.
  std::string from{};       ///< `hold` sets it, too.
  instant arrived{0};       ///< When it has reached this node.
};

/// The messages that one shard sends and receives. Thread-safety: none.
class dispatch_order {
public:
  /// A message is delivered after this time in any case. It is enough to notice and repair a lost
  /// frame with the default `broadcast_period`.
  static constexpr instant max_hold{5000};

  using progress_lookup = std::function<shard_progress&(std::uint32_t shard)>;
  dispatch_order(std::uint32_t shard, std::size_t pool_size, progress_lookup progress)
      : shard_(shard), pool_size_(pool_size), progress_(std::move(progress)) {}

  struct departure {
    std::string stamp;
    std::vector<std::uint32_t> must_push; ///< These shards must call `take_push_requests`.
  };
  /// Call it for a message to these nodes. Complexity: O(pool_size).
  departure depart(std::span<const std::string> nodes) const;

  /// Takes a message that has arrived. Call `release` next.
  void hold(const std::string& from, stamped_message, instant now);

  struct released {
    std::vector<stamped_message> messages;
    /// The nodes whose changes have not arrived within `max_hold`. Their messages are not held
    /// until those changes arrive, because each message would be delayed in vain.
    std::vector<std::string> overdue;
    std::optional<instant> wake_at; ///< When to call `release` at the latest.
  };
  released release(instant now);
  bool holds(const std::string& node) const;
  std::vector<std::string> held_senders() const;
  /// Returns true if that node has a held message to the topic.
  bool holds(const std::string& node, std::string_view topic);
  /// Returns true if a message of that node is held although this shard shows what preceded it.
  bool awaits_other_shard(const std::string& node) const;
  /// Returns the replica's clock at its first message that is held, or `crdt::no_clock`.
  crdt::clock_value first_held(const replica_id&) const;

private:
  struct held_message {
    stamped_message message;
    instant arrived;
  };
  struct sender_queue {
    std::deque<held_message> messages;
    std::optional<shard_clock> overdue;
    instant last_arrival{0};
    std::set<std::string, std::less<>> topics; ///< Those of the first `indexed` messages.
    std::size_t indexed = 0;
  };

  std::optional<shard_clock> find_missing(const std::string& node, std::string_view stamp) const;
  std::optional<shard_clock> own_clock_of_first(const std::string& node) const;
  void release_from(const std::string& node, sender_queue&, instant now, released&) const;

  std::uint32_t shard_;
  std::size_t pool_size_;
  progress_lookup progress_;
  std::map<std::string, sender_queue> senders_;
  std::uint64_t arrivals_ = 0;
};

} // namespace rollcall::cluster

// Decides whose subscription an ID names.
//
// An ID that a subscriber chooses is private to it, and to the actor that subscribed for it. An ID
// that rollcall hands out is unique, so anyone in the same process who was given it may use it.
// Inside rollcall, each subscription goes by a key that is unique in the process.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/error.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// Returns a new key. Keys are far above the IDs that programs count up themselves.
std::uint64_t next_subscription_key() noexcept;

/// The actor that sends a request, or that a subscription is for.
struct caller {
  caf::node_id process{};
  caf::actor_id actor = 0; ///< Is 0 for a function call or an anonymous message.
};

/// Counts the states after the first that each shard has taken for a subscription. A thread can
/// tell from it whether its own read of the tracker precedes such a state.
class resync_counts {
public:
  void add(std::size_t shard) {
    const std::lock_guard guard{mutex_};
    counts_.resize(std::max(counts_.size(), shard + 1));
    ++counts_[shard];
  }
  std::uint64_t of(std::size_t shard) const {
    const std::lock_guard guard{mutex_};
    return shard < counts_.size() ? counts_[shard] : 0;
  }

private:
  mutable std::mutex mutex_;
  std::vector<std::uint64_t> counts_;
};

/// What a shard knows of the result of `follow`.
class follower_handle {
public:
  /// Ends the subscription, and sends its actor an exit message. Does nothing after `cancel`.
  virtual void fail(const caf::error&) = 0;

protected:
  ~follower_handle() = default;
};

/// The ID stays in use until the claim is cancelled or destroyed. The shards share it.
struct subscription_claim {
  enum class status : std::uint8_t { pending, confirmed, cancelled };

  std::uint64_t key = 0;
  std::uint64_t id = 0;
  caller requester;
  caller subscriber;
  std::optional<std::size_t> shard; ///< Is empty if it covers all shards.
  /// While it is pending, the shards hold back the subscription's messages.
  std::atomic<status> state{status::pending};
  /// Is held from the reply to the confirmation, so that no shard sees one without the other.
  mutable std::mutex confirming{};
  /// Cancelled subscriptions of this subscriber and ID that may still send: their keys and shards.
  std::vector<std::pair<std::uint64_t, std::optional<std::size_t>>> predecessors{};
  /// Is set if the subscriber gets only diffs. It keeps the result of `follow` active.
  std::shared_ptr<follower_handle> follower{};
  std::chrono::milliseconds interval{0}; ///< Is positive for `follow_every`.
  mutable resync_counts resyncs{};
};

class subscription_ids : public std::enable_shared_from_this<subscription_ids> {
public:
  using claim_ptr = std::shared_ptr<subscription_claim>;

  /// The names are for the log.
  subscription_ids(std::string node, std::string tracker)
      : node_(std::move(node)), tracker_(std::move(tracker)) {}

  /// If `id` is 0, it hands one out. Errors: bad_option if the subscriber has that ID already.
  expected<claim_ptr> claim(const caller& requester, const caller& subscriber, std::uint64_t id,
                            std::optional<std::size_t> shard = {});
  /// Returns the subscriptions that this caller means by the ID. Errors: bad_option if the caller
  /// is not an actor, and several subscribers have chosen the ID.
  expected<std::vector<claim_ptr>> find(const caller&, std::uint64_t id);
  void cancel(subscription_claim&);

private:
  /// Process, ID, actor, key.
  using position = std::tuple<caf::node_id, std::uint64_t, caf::actor_id, std::uint64_t>;
  using index = std::map<position, std::weak_ptr<subscription_claim>>;
  static std::vector<claim_ptr> claims_of(const index&, const caller&, std::uint64_t id);
  static position ending_position(const subscription_claim&);
  void erase(const subscription_claim&);
  void forget(const subscription_claim&);
  void report_foreign_id(std::uint64_t id);

  const std::string node_;
  const std::string tracker_;
  std::atomic<bool> has_reported_{false};
  std::mutex mutex_; ///< The destructor of a claim takes it.
  index by_subscriber_;
  index by_requester_; ///< Only those that one actor has made for another.
  /// The key of the last cancelled claim that still exists. The position ends with its shard.
  std::map<position, std::uint64_t> ending_;
};

} // namespace rollcall::actors

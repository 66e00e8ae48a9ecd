// Lets the concurrent syncs of a tracker share one request to each of its shards.
//
// Callers with the same timeout join a group until it is closed. Only then are the shards asked, so
// the sync covers all that any member of the group has sent before.
//
// Pure: no actor, no clock. Thread-safety: any thread.
#pragma once

#include "actors/messages/call.hpp"
#include "base/instant.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

namespace rollcall::actors {

/// A longer timeout is shortened to this one, so that no deadline overflows.
inline constexpr millis max_sync_timeout = std::chrono::hours{24};

/// Adds the reply of one more shard. A peer is synced if it is synced in all shards, and has timed
/// out if it has timed out in any.
void add_sync_reply(sync_reply& sum, const sync_reply& part);
inline void add_reply(sync_reply& sum, const sync_reply& part) { add_sync_reply(sum, part); }

/// A shard replies to it when it has handled all earlier messages.
struct await_turn_msg {};

class sync_groups {
public:
  /// That many callers take about 150 MB.
  static constexpr std::size_t max_callers = 262'144;
  /// An older group takes no more callers: the shard whose turn it waits for may have exited.
  static constexpr cluster::instant max_age{20};

  struct group {
    std::uint64_t timeout_ms;
    cluster::instant opened;
    bool is_alone; ///< No other sync was open, so it is not worth waiting for further callers.
    std::vector<reply_to<sync_reply>> callers{};
  };

  /// Returns a new group, which the caller must close. Returns null if the sync has joined an
  /// existing group, or if it was rejected with `limit_reached`.
  std::shared_ptr<group> join(const sync_msg&, const reply_to<sync_reply>&, cluster::instant now);
  /// Returns the function that replies to the whole group. Call it once, while this object exists.
  reply_to<sync_reply> close(const std::shared_ptr<group>&);

private:
  std::mutex mutex_;
  std::map<std::uint64_t, std::shared_ptr<group>> joinable_; ///< The key is the timeout.
  std::size_t callers_ = 0;                                  ///< Those without a reply.
};

} // namespace rollcall::actors

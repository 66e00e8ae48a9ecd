// The leases of one shard and their deadlines.
//
//     const auto number = leases.add(token, ttl, now);
//     leases.renew(number, token, {}, now);
//     // at leases.wake_at():
//     for (auto ended : leases.take_due(now, 2048)) ...
//
// A renewal changes only a number in a hash table. The queue of deadlines has one entry for
// each lease; when the entry is due and the lease was renewed since, the entry is moved to
// the new deadline. So 100,000 leases of 30 s that are renewed every 10 s cost 10,000
// look-ups and about 4,000 heap operations a second, and one timer, which fires at most ten
// times a second: a lease ends up to `precision` late.
//
// A shard that was blocked could not receive renewals. If `take_due` is called later
// than `wake_at` by more than `tolerated_lateness`, all deadlines are moved by that time,
// and by `tolerated_lateness` more, so that renewals that queued meanwhile are handled
// first.
//
// Deadlines count running time, so a freeze of the process extends them, too. But a lease that has
// expired in real time by the end of a block or a freeze lasts at most `grace_after_freeze` more.
// Its client may be alive, and gets that long to renew it.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "base/instant.hpp"
#include "rollcall/lease.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

namespace rollcall::actors {

class lease_table {
public:
  using instant = cluster::instant;
  using duration = cluster::instant;

  static constexpr duration precision{100};
  static constexpr duration tolerated_lateness{1000};

  struct moment {
    moment(instant running_time, duration frozen_time = {}) noexcept
        : running(running_time), frozen(frozen_time) {}
    instant real() const noexcept { return running + frozen; }

    instant running;
    duration frozen; ///< the length of all freezes so far
  };

  explicit lease_table(duration grace_after_freeze) : grace_(grace_after_freeze) {}
  duration grace_after_freeze() const noexcept { return grace_; }
  /// Call it soon after each freeze; it may change `wake_at`. Complexity: O(1) without a new one.
  void notice_freezes(moment now);

  /// Adds a lease and returns its number. Numbers are never reused.
  std::uint64_t add(std::uint64_t token, duration ttl, moment now);
  /// Renews a lease for `ttl` from now, or for its present ttl. Returns false if there is no
  /// lease with that number and token.
  bool renew(std::uint64_t number, std::uint64_t token, std::optional<duration> ttl, moment now);
  /// Idempotent: succeeds even if there is no such lease.
  void remove(std::uint64_t number);

  bool holds(std::uint64_t number, std::uint64_t token) const;
  bool contains(std::uint64_t number) const { return leases_.count(number) != 0; }
  std::size_t size() const noexcept { return leases_.size(); }
  /// Returns an estimate of the heap memory in use, with the allocator's overhead.
  std::size_t memory_bytes() const noexcept {
    constexpr auto node = sizeof(decltype(leases_)::value_type) + 3 * sizeof(void*);
    return leases_.size() * node + leases_.bucket_count() * sizeof(void*)
           + queue_.capacity() * sizeof(entry);
  }
  /// Removes all leases for which `keep(number)` is false.
  template <class Predicate>
  void keep_only(Predicate keep) {
    std::erase_if(leases_, [&](const auto& x) { return !keep(x.first); });
  }

  /// Removes at most `most` leases whose deadline has passed. Returns their numbers in order
  /// of their deadlines.
  std::vector<std::uint64_t> take_due(moment now, std::size_t most);
  /// Returns when to call `take_due`; nothing without leases. An earlier call is allowed.
  std::optional<instant> wake_at() const;

  /// Returns the number of entries in the queue, for tests.
  std::size_t queued() const noexcept { return queue_.size(); }

private:
  struct lease_state {
    std::uint64_t token;
    duration ttl;
    instant deadline; ///< without lost time, see `lost_`
    instant queued;   ///< time of its valid entry in the queue
    instant real_deadline;
  };
  struct entry {
    instant at;
    std::uint64_t number;
  };
  static bool later(const entry& a, const entry& b) noexcept { return a.at > b.at; }

  void push(entry);
  void pop();
  void rebuild();
  void rebuild_if_mostly_stale();
  void shorten_expired(moment now);
  instant our_time(moment now) const noexcept { return now.running - lost_; }

  std::unordered_map<std::uint64_t, lease_state> leases_;
  std::vector<entry> queue_; ///< a min-heap by time
  std::uint64_t next_ = first_lease_number;
  duration lost_{0}; ///< time in which renewals could not be received
  duration frozen_{0}; ///< the freezes that were noticed
  duration grace_;
};

} // namespace rollcall::actors

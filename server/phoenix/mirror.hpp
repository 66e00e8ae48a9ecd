// Tracks the presences of Phoenix in the rollcall tracker, each as a lease of this node. Has a
// thread of its own, since it waits for shards. Changes that wait together are one message to each
// shard.
//
// Leases are short and renewed, so that no presence stays shown without this thread. A lease that
// has ended nevertheless (the process was suspended) is made again with the next renewal. One that
// could not be made (a shard was restarting, a table was full) is retried every second.
#pragma once

#include "host/host.hpp"
#include "phoenix/remote_slice.hpp"
#include "rollcall/tracker.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <unordered_map>

namespace rollcall::phoenix {

struct mirror_options {
  std::string own_key; ///< the presence of this bridge among the bridges
  meta own_meta; ///< if empty, that presence is not tracked until `set_own_meta`
  millis ttl{60'000};
  millis renew_period{15'000};
  /// Called in the thread of the mirror if a presence of Phoenix has the key of one of rollcall.
  std::function<void(const std::string& topic, const std::string& key, const std::string& node)>
      on_same_key{};
  /// Called in the thread of the mirror when `has_room` returns true again.
  std::function<void()> on_room{};
  /// Called in the thread of the mirror for a presence that exceeds a limit of the tracker.
  std::function<void(const rejection&)> on_rejected{};
};

struct mirror_counters {
  std::uint64_t printed = 0;       ///< values without a counterpart, turned to text
  std::uint64_t refused = 0;       ///< presences beyond a limit of rollcall
  std::uint64_t tracked_again = 0; ///< presences whose lease had ended, or failed at first
  std::uint64_t same_key = 0;
  std::uint64_t waiting = 0;   ///< queued changes, now
  std::uint64_t not_shown = 0; ///< presences that wait for another attempt, now
};

class mirror {
public:
  mirror(tracker, mirror_options);
  /// Ends all leases.
  ~mirror();

  /// Queues a change; does not block. Replaces a queued change of the same presence, so that there
  /// is at most one for each.
  void add(std::vector<mirror_change>);
  /// Returns false while so many changes wait that large messages should wait, too.
  bool has_room() const;
  /// Returns true if the tracker has applied all changes.
  bool is_idle() const;
  /// Changes the meta of the presence of this bridge.
  void set_own_meta(meta);
  mirror_counters counters() const;

private:
  using clock = std::chrono::steady_clock;
  struct shown {
    std::string topic, key;
    meta data;
    std::optional<lease> held; ///< empty: to be tracked
  };

  /// Changes of leases, and the ids of their presences.
  struct shard_work {
    hosting::lease_changes changes;
    std::vector<std::uint64_t> updated, tracked;
  };
  using work = std::map<std::uint32_t, shard_work>; ///< by shard

  void run();
  void enqueue(mirror_change&&);
  std::list<mirror_change> take_some();
  void apply(const std::list<mirror_change>&);
  void end_all();
  void end(shown&, work&) const;
  void track(std::uint64_t id, const shown&, work&) const;
  bool carry_out(work, bool again = false);
  void take_reply(std::uint64_t id, const expected<lease_reply>&, bool again);
  void announce();
  void update_own_meta();
  void renew();
  void renew(const std::vector<std::uint64_t>& ids);
  void track_missing();
  void miss(std::uint64_t id);
  void look_for_same_key(const shown&, const std::string& node);
  void report(const shown&, const caf::error&) const;
  meta meta_of(const mirror_change&);
  std::string text_of(const term&);

  tracker tracker_;
  mirror_options options_;
  // Used only by the thread.
  std::unordered_map<std::uint64_t, shown> shown_;
  std::deque<std::uint64_t> missing_; ///< presences without a lease; may have left since
  std::uint64_t refusals_ = 0;        ///< attempts that are repeated
  /// Topics and keys that only Phoenix has, in the current batch. Thousands of presences may share
  /// a key, such as "guest", and must not each search all the others.
  std::set<std::pair<std::string, std::string>> only_in_phoenix_;
  std::optional<lease> own_lease_;
  bool own_meta_is_stale_ = false;
  clock::time_point next_renewal_, next_retry_;
  // Guarded by the mutex.
  std::atomic<std::uint64_t> printed_{0}, refused_{0}, tracked_again_{0}, same_key_{0},
      not_shown_{0};
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::list<mirror_change> queue_; ///< at most one for each id
  std::unordered_map<std::uint64_t, std::list<mirror_change>::iterator> place_;
  std::optional<meta> new_own_meta_;
  bool applying_ = false, ends_ = false;
  std::thread thread_;
};

} // namespace rollcall::phoenix

// What the actors of a schedule have done and seen, and what follows from that.
//
// Thread-safety: members that are not atomic or constant require `lock_records`.
#pragma once

#include "rollcall/rollcall.hpp"

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace schedules {

using rollcall::errc;

/// Generous, so that no schedule fails on a busy machine.
inline constexpr std::chrono::seconds patience{60};

void begin_schedule(std::uint64_t seed);
/// Adds a line to the schedule that a failure prints.
void note(const std::string& line);
/// Unless `holds`, prints the schedule and the promise, and exits the process.
void require(bool holds, const std::string& promise);
/// Requires that the condition becomes true.
void await(const std::string& promise, const std::function<bool()>& condition);
std::unique_lock<std::recursive_mutex> lock_records();

/// One incarnation of a tracker.
struct tracker_record {
  std::atomic<bool> told_to_stop{false};
  std::atomic<bool> down{false};
  std::atomic<int> shard_kills{0};
  std::atomic<int> handlers{0};  ///< that exist
  std::atomic<int> callbacks{0}; ///< that are running
  std::atomic<int> open_requests{0};

  /// Only then may a request fail for a reason other than its content.
  bool is_disturbed() const { return told_to_stop || shard_kills != 0; }
};

enum class operation : std::uint8_t { track, update, untrack, untrack_all };

struct request_record {
  operation what;
  std::string topic;
  caf::error result{};
};

/// Replays the requests of one sender in the order in which they were sent, and checks each reply.
/// Returns whether the sender is in the topic, or nothing if a failed request leaves that open.
std::optional<bool> is_present_after(const std::vector<std::shared_ptr<request_record>>&,
                                     const std::string& topic, const tracker_record&);

/// A subscriber's copy of the presences.
struct subscription_record {
  enum class phase : std::uint8_t { requested, active, rejected, cancelled, source_down };

  void take_state(std::uint32_t shard, const std::vector<rollcall::presence>&);
  void take_diff(std::uint32_t shard, const rollcall::diff&);
  std::size_t shard_count(const rollcall::tracker& of) const {
    return topic.empty() ? of.pool_size() : 1;
  }
  bool agrees_with(const rollcall::tracker&) const;

  std::shared_ptr<tracker_record> source;
  std::string topic; ///< Is empty for all topics.
  std::uint64_t id = 0;
  phase now = phase::requested;
  std::map<std::uint32_t, std::set<rollcall::ref>> by_shard{};
};

/// Returns the refs in that topic, or in all topics if it is empty.
std::set<rollcall::ref> refs_of(const rollcall::tracker&, const std::string& topic = {});

} // namespace schedules

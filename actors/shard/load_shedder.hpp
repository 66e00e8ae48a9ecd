// Decides when a shard rejects calls because they arrive faster than it can serve them.
//
// The backlog is measured as work: each message counts with the average time of its kind. A burst
// of any size is served, since its work stops growing once it has arrived. A shard is overloaded
// only if the work keeps growing. It then rejects the calls that have waited for too long, which
// bounds the delay of all other messages, and the time to recover. Of its time for such calls, it
// keeps an eighth for serving them, or callers that retry at once could keep it from serving any.
//
// Messages carry no time of arrival. So a shard with a backlog sends itself probes: a message has
// waited at least as long as the oldest probe behind it.
//
// Pure: no actor, no clock. Thread-safety: none, except for `count_arrival`.
#pragma once

#include "actors/messages/work_kind.hpp"
#include "base/instant.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>

namespace rollcall::actors {

class load_shedder {
public:
  /// The longest wait in a lasting overload. An overload begins at twice this wait.
  static constexpr cluster::instant max_wait{1000};
  static constexpr const char* advice =
      "a shard is behind and rejects calls, because they arrive faster than it can serve them: "
      "send fewer, make the tracker's handler faster, or spread the topics over more shards";

  void count_arrival(work_kind kind) noexcept {
    arrived_[index(kind)].fetch_add(1, std::memory_order_relaxed);
  }
  void count_time(work_kind kind, std::chrono::microseconds time) noexcept;

  struct verdict {
    bool send_probe = false;
    bool log_overload = false;
  };
  verdict count_departure(work_kind, cluster::instant now);
  void probe_returned();

  cluster::instant wait() const noexcept { return wait_; }
  /// Returns true if the current message must be rejected.
  bool shed() noexcept;

private:
  using counts = std::array<std::int64_t, work_kinds>;
  struct probe {
    cluster::instant sent;
    std::int64_t queries; ///< Those that have arrived before it.
  };

  static std::size_t index(work_kind kind) noexcept { return static_cast<std::size_t>(kind); }
  counts backlog() const noexcept;
  double work_of(const counts&) const noexcept;
  void detect_bursts() noexcept;
  void begin_overload(cluster::instant now) noexcept;

  std::array<std::atomic<std::int64_t>, work_kinds> arrived_{};
  /// Senders write the member above, and the shard those below. They must not share a cache line.
  [[maybe_unused]] std::array<char, 64> padding_{};
  counts departed_{};
  counts served_{}, spent_us_{}; ///< Both count from the start of the backlog.
  std::deque<probe> probes_;     ///< Those in the mailbox, oldest first.
  cluster::instant next_probe_{0};
  cluster::instant wait_{0};                 ///< That of the current message.
  cluster::instant allowed_wait_ = max_wait; ///< An overloaded shard rejects what waits longer.
  cluster::instant allowance_ends_{0};       ///< By then, the calls of the last burst are gone.
  cluster::instant next_sample_{0};
  counts trough_{}; ///< The smallest backlog since the overload began.
  counts burst_{};  ///< The smallest backlog since a burst would have arrived in full.
  counts peak_{};   ///< The largest backlog since the smallest one.
  int samples_ = 0;
  int peaks_ = 0; ///< The number of samples that have set `peak_` since then.
  cluster::instant longest_wait_{0};
  counts largest_{}; ///< The largest backlog at any probe.
  bool has_shrunk_ = false;
  bool has_bursts_ = false; ///< The backlog has shrunk, and then grown to a new high.
  bool is_overloaded_ = false;
  bool is_rejecting_ = false; ///< That is, the current message.
  std::chrono::microseconds time_for_rejections_{0};
};

} // namespace rollcall::actors

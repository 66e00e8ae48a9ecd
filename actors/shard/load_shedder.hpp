// Decides when a shard rejects calls because they arrive faster than it can serve them.
//
// A burst of any size is served, since its backlog shrinks once it has arrived. A shard is
// overloaded only if its mailbox keeps growing. It then rejects the calls that have waited for too
// long, which bounds the delay of all other messages, and the time to recover.
//
// Messages carry no time of arrival. So a shard with a backlog sends itself probes: a message has
// waited at least as long as the oldest probe behind it.
//
// Pure: no actor, no clock. Thread-safety: none, except for `count_arrival`.
#pragma once

#include "base/instant.hpp"

#include <atomic>
#include <cstdint>
#include <deque>

namespace rollcall::actors {

class load_shedder {
public:
  /// The longest wait in an overloaded shard. An overload begins at twice this wait.
  static constexpr cluster::instant max_wait{1000};
  static constexpr const char* advice =
      "a shard is behind and rejects calls, because they arrive faster than it can serve them: "
      "send fewer, make the tracker's handler faster, or spread the topics over more shards";

  /// Counts a message that enters the mailbox.
  void count_arrival() noexcept { arrived_.fetch_add(1, std::memory_order_relaxed); }
  /// Counts a message that leaves it. Returns true if the shard must call `check`.
  bool count_departure() noexcept;

  struct verdict {
    bool send_probe = false;
    bool log_overload = false;
  };
  verdict check(cluster::instant now);
  void probe_returned();

  /// Returns true if the current message has waited for longer than a flush window, in a backlog.
  bool is_behind() const noexcept { return !probes_.empty() && wait_ > cluster::instant{25}; }
  /// Returns true if the current message should be rejected.
  bool sheds() const noexcept { return is_overloaded_ && wait_ > max_wait; }

private:
  struct probe {
    cluster::instant sent;
    std::int64_t position; ///< The number of arrivals up to and including the probe.
  };

  std::int64_t backlog() const noexcept {
    return arrived_.load(std::memory_order_relaxed) - departed_;
  }

  std::atomic<std::int64_t> arrived_{0};
  std::int64_t departed_ = 0;
  std::deque<probe> probes_; ///< Those in the mailbox, oldest first.
  cluster::instant next_probe_{0};
  cluster::instant wait_{0}; ///< That of the current message.
  cluster::instant next_sample_{0};
  std::int64_t sampled_backlog_ = 0;
  int growing_samples_ = 0; ///< The number of consecutive samples in which the backlog has grown.
  bool is_overloaded_ = false;
};

} // namespace rollcall::actors

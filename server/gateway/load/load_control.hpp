// Keeps the gateway from taking more work than it can write to its clients.
//
// There are two measures: how long messages wait to be read, and the backlog, which is the bytes
// that wait for their socket's turn to be written. If either is over its limit for `burst_time`,
// the gateway is overloaded. It then sheds events of clients whenever one of them is over its
// limit.
//
//     backlog           what happens
//     limit / 4         writes are no longer delayed
//     limit / 2         events of the backend and large diffs wait (`defer`)
//     limit * 2         busy clients are not read; in an overload, this begins at limit * 4
//     limit * 5         deferred work gets no share any more
//
// Bytes that wait because a client does not read are not part of the backlog (`slow_clients`).
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/environment.hpp"
#include "gateway/basics/load_limits.hpp"
#include "gateway/basics/timers.hpp"
#include "gateway/load/event_gate.hpp"
#include "gateway/load/lag_meter.hpp"
#include "gateway/load/poll_backpressure.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <utility>

namespace rollcall::gateway {

class load_control {
public:
  static constexpr std::chrono::milliseconds max_read_wait{40};
  /// In an overload, busy clients are read this late while earlier work waits, so that each read
  /// brings several messages.
  static constexpr std::chrono::milliseconds overload_read_wait{120};
  static constexpr std::chrono::milliseconds max_reply_hold{500};
  static constexpr std::size_t max_held_replies = 2048; ///< bytes of one socket
  /// What is gone within this time is a burst, and nothing of it is shed.
  static constexpr std::chrono::milliseconds burst_time{150};
  /// An overload has ended when both measures have been under their limits for this long.
  static constexpr std::chrono::milliseconds calm_time{1000};
  /// Steps that find no room, or can do nothing, are called at this interval.
  static constexpr std::chrono::milliseconds retry_interval{5};

  /// `waiting_updates` returns how many updates of clients wait for the tracker.
  load_control(const load_limits& limits, std::function<std::size_t()> waiting_updates,
               environment& env, timer_queue& timers)
      : limits_(limits),
        waiting_updates_(std::move(waiting_updates)),
        env_(env),
        service_timer_(timers) {}

  // -- the backlog
  void add_socket() noexcept { ++sockets_; }
  void add_backlog(std::size_t bytes) noexcept { added_ += bytes; }
  void remove_socket() noexcept { --sockets_; }
  void remove_backlog(std::size_t bytes) noexcept { removed_ += bytes; }
  /// Call it after each turn of the sockets. `read_wait` is how long the first socket that is still
  /// to be read has waited.
  void after_turn(instant::duration read_wait, instant now);
  bool reads_are_behind() const noexcept { return reads_behind_; }
  bool may_delay_writes() const noexcept { return backlog() < limit() / 4; }
  bool may_read() const noexcept { return backlog() < limit() * (shedding_ ? 4 : 2); }
  /// Returns true if a socket that was last written so long ago need not be written for its replies
  /// alone. They can go with the next event or diff.
  bool may_hold_replies(std::size_t bytes, instant::duration since_write) const noexcept {
    return shedding_ && bytes <= max_held_replies && since_write < max_reply_hold;
  }
  /// Returns true if a busy client that has waited for so long is to be read now.
  bool read_is_due(instant::duration waited) const noexcept {
    // A few waiting updates must not count. Late reads would then keep the overload from ending.
    const bool work_waits = backlog() >= limit() / 2 || !deferred_.empty()
                            || waiting_updates_() > limits_.updates_in_flight;
    return may_read() && (!shedding_ || !work_waits || waited >= overload_read_wait);
  }

  // -- events of clients
  enum class source : std::uint8_t { channel, other_gateway };
  bool is_shedding() const noexcept { return shedding_; }
  /// Decides on an event that adds `cost` bytes to the backlog. The senders that have asked for the
  /// most are rejected first.
  bool admits_client_event(source, sender_usage&, std::size_t cost);

  // -- work that can wait
  /// Does a part of its work, as long as `has_room`. Returns true if more is left. A step that
  /// throws is called again later.
  using step = std::function<bool()>;
  bool has_room() const noexcept;
  /// Returns true if an event of the backend may be published now. Otherwise use `defer`.
  /// `urgent`: a disconnect or a removal waits behind it, so it does not wait for long polls.
  bool admits_backend_event(const std::string& topic, std::size_t bytes, bool urgent);
  poll_backpressure& full_polls() noexcept { return full_polls_; }
  /// Calls the step when it is its turn. Even an overloaded gateway gives steps a share.
  void defer(step);

  // -- see `lag_meter`
  void record_lag(instant::duration waited, instant now) noexcept { lag_.record(waited, now); }
  instant::duration lag(instant now) const noexcept { return lag_.longest(now); }

private:
  std::size_t backlog() const noexcept { return static_cast<std::size_t>(added_ - removed_); }
  std::size_t limit() const noexcept {
    return std::min(limits_.min_backlog + limits_.backlog_per_socket * sockets_,
                    limits_.max_backlog);
  }
  void schedule_service();
  void serve();
  /// Gives each step one turn. Returns true if any of them has done something.
  bool run_steps();
  void retry_service(instant now);

  const load_limits limits_;
  const std::function<std::size_t()> waiting_updates_;
  environment& env_;
  std::uint64_t added_ = 0, removed_ = 0; ///< all bytes that have entered and left the backlog
  std::size_t sockets_ = 0;               ///< those that have a part of the backlog
  std::uint64_t added_before_turn_ = 0;
  std::optional<instant> congested_since_;
  instant last_congested_{};
  bool reads_behind_ = false, shedding_ = false;
  double mean_channel_usage_ = 0, mean_relayed_usage_ = 0;

  std::list<step> deferred_; ///< a list, so that a step keeps its place without an allocation
  std::optional<std::uint64_t> service_began_; ///< the value of `added_`, while steps run
  std::size_t backend_bytes_ = 0;              ///< published since the last step or service
  bool service_posted_ = false;
  instant next_forced_service_{};
  timer service_timer_;

  lag_meter lag_;
  poll_backpressure full_polls_;
};

} // namespace rollcall::gateway

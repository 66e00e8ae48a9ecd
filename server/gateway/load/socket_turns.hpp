// Decides when WebSockets handle what they have read, and when they write.
//
// Each turn of the event loop has a short slice for each of the two, so timers, HTTP requests and
// the tracker's answers never wait for long, however many clients are busy.
//
// Pure: the caller provides the clock, and runs the turns (`socket_scheduler`, server/sim/gateway).
#pragma once

#include "gateway/load/load_control.hpp"
#include "gateway/load/traffic_meter.hpp"
#include "gateway/load/turn_queue.hpp"
#include "gateway/load/write_pacer.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace rollcall::gateway {

class scheduled_socket {
public:
  /// `late`: the socket has waited so long that more has probably arrived. It should then request
  /// its next turn at once, and read when that comes.
  virtual void read_turn(instant now, bool late) = 0;
  virtual void write_turn() = 0;

protected:
  ~scheduled_socket() = default;
};

class socket_turns {
public:
  using socket = std::shared_ptr<scheduled_socket>;

  static constexpr std::chrono::milliseconds slice{2};

  explicit socket_turns(load_control& load) : load_(load) {}

  /// The meter has what the socket has read in its earlier turns.
  static bool is_quiet_reader(const traffic_meter& traffic, instant now) noexcept {
    return traffic.is_quiet(quiet_read_pause, quiet_read_rate, now);
  }
  static bool is_quiet_writer(const traffic_meter& traffic, instant now) noexcept {
    return traffic.is_quiet(quiet_write_pause, quiet_write_rate, now);
  }

  /// After a request, the caller must run a turn soon.
  void request_read(socket x, const traffic_meter& traffic, instant now) {
    reads_.push(std::move(x), is_quiet_reader(traffic, now), now);
  }
  void request_write(socket x, const traffic_meter& traffic, instant now) {
    writes_.push(std::move(x), is_quiet_writer(traffic, now), now);
  }

  /// Runs a turn that begins `now`, and returns when it has ended. `clock()` returns the time, and
  /// is called once after each socket.
  template <class Clock>
  instant run_turn(instant now, Clock clock) {
    const auto read_slice = load_.reads_are_behind() ? 2 * slice : slice;
    for (const auto end = now + read_slice; now < end && reads_.has_next(reads_are_due(now));) {
      const auto next = reads_.pop(reads_are_due(now));
      load_.record_lag(now - next.since, now);
      next.socket->read_turn(now, now - next.since >= load_control::max_read_wait);
      now = clock();
    }
    for (const auto end = now + slice; now < end && writes_.has_next(writes_are_due(now));) {
      const auto next = writes_.pop(writes_are_due(now));
      load_.record_lag(now - next.since, now);
      next.socket->write_turn();
      const auto began = std::exchange(now, clock());
      pacer_.record_write(began, now);
    }
    // Reads that wait for the backlog are not behind.
    load_.after_turn(load_.may_read() ? reads_.longest_wait(now) : instant::duration{}, now);
    return now;
  }

  /// Returns when the next turn is due, which is `now` at the earliest. Returns nothing if no turn
  /// is needed before the next request.
  std::optional<instant> next_turn(instant now) const noexcept {
    if (reads_.has_next(reads_are_due(now)) || writes_.has_next(writes_are_due(now))) return now;
    if (reads_.oldest_busy()) return now + slack; // the work that they wait for may end any time
    const auto oldest = writes_.oldest_busy();
    if (!oldest) return std::nullopt;
    return std::max<instant>(now, pacer_.due(*oldest) + slack);
  }

private:
  /// A client is quiet if it has sent nothing for this long after its last turn, or fewer bytes per
  /// second than this.
  static constexpr std::chrono::milliseconds quiet_read_pause{60};
  static constexpr float quiet_read_rate = 768;
  /// Delaying a socket that gets so little would save few writes.
  static constexpr auto quiet_write_pause = 2 * write_pacer::max_delay;
  static constexpr float quiet_write_rate = 2048;
  /// What was delayed is late by this much, so that one turn serves many sockets.
  static constexpr std::chrono::milliseconds slack{1};

  /// Returns true if busy sockets are to be read now.
  bool reads_are_due(instant now) const noexcept {
    return load_.read_is_due(now - reads_.oldest_busy().value_or(now));
  }

  /// Returns true if busy sockets are to be written now.
  bool writes_are_due(instant now) const noexcept {
    const auto oldest = writes_.oldest_busy();
    return oldest
           && (!load_.may_delay_writes() || pacer_.due(*oldest, load_.reads_are_behind()) <= now);
  }

  load_control& load_;
  turn_queue<socket> reads_, writes_;
  write_pacer pacer_;
};

} // namespace rollcall::gateway

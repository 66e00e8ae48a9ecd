#include "gateway/transport/socket_scheduler.hpp"

#include <boost/asio/post.hpp>

#include <chrono>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::chrono::milliseconds turn_slice{2};
/// A client that has been silent for this long is quiet.
constexpr std::chrono::milliseconds quiet_read_interval{400};
/// Delaying a socket that is written this rarely would save no write.
constexpr auto quiet_write_interval = 2 * write_pacer::max_delay;
/// The alarm is late by this much, so that one turn writes many sockets.
constexpr std::chrono::milliseconds alarm_slack{1};

} // namespace

void socket_scheduler::request_read(socket x, instant last_turn, instant now) {
  reads_.push(std::move(x), now - last_turn > quiet_read_interval, now);
  post_turn();
}

void socket_scheduler::request_write(socket x, instant last_turn, instant now) {
  writes_.push(std::move(x), now - last_turn > quiet_write_interval, now);
  post_turn();
}

void socket_scheduler::post_turn() {
  if (std::exchange(posted_, true)) return;
  boost::asio::post(io_, [this] {
    try {
      run_turn();
    } catch (...) { // out of memory: the other sockets must still get their turns
      posted_ = false;
      post_turn();
      throw;
    }
  });
}

bool socket_scheduler::writes_are_due(instant now) const noexcept {
  const auto oldest = writes_.oldest_busy();
  return oldest && (!load_.may_delay_writes() || pacer_.due(*oldest) <= now);
}

void socket_scheduler::run_turn() {
  auto now = std::chrono::steady_clock::now();
  for (const auto end = now + turn_slice; now < end && reads_.has_next(load_.may_read());) {
    const auto next = reads_.pop(load_.may_read());
    load_.record_lag(now - next.since, now);
    next.socket->read_turn();
    now = std::chrono::steady_clock::now();
  }
  for (const auto end = now + turn_slice; now < end && writes_.has_next(writes_are_due(now));) {
    const auto next = writes_.pop(writes_are_due(now));
    load_.record_lag(now - next.since, now);
    next.socket->write_turn();
    const auto began = std::exchange(now, std::chrono::steady_clock::now());
    pacer_.record_write(began, now);
  }
  load_.after_writes(now);
  posted_ = false;
  schedule_next_turn(now);
}

void socket_scheduler::schedule_next_turn(instant now) {
  if (reads_.has_next(load_.may_read()) || writes_.has_next(writes_are_due(now)))
    return post_turn();
  const auto oldest = writes_.oldest_busy();
  if (!oldest || std::exchange(alarm_set_, true)) return;
  alarm_.expires_at(pacer_.due(*oldest) + alarm_slack);
  alarm_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    alarm_set_ = false;
    post_turn();
  });
}

} // namespace rollcall::gateway

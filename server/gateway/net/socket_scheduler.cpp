#include "gateway/net/socket_scheduler.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

namespace rollcall::gateway {

namespace {

/// Asio learns of at most 128 ready sockets each time it polls. A turn is therefore followed by one
/// poll for each such part of its length. Otherwise new requests would wait behind thousands of
/// sockets.
constexpr std::chrono::microseconds time_per_poll{250};
constexpr int max_polls = 16;

} // namespace

// The turn is posted first, so that a request that throws has had no effect.
void socket_scheduler::request_read(socket x, const traffic_meter& traffic, instant now) {
  post_turn();
  turns_.request_read(std::move(x), traffic, now);
}

void socket_scheduler::request_write(socket x, const traffic_meter& traffic, instant now) {
  post_turn();
  turns_.request_write(std::move(x), traffic, now);
}

void socket_scheduler::post_turn() {
  if (posted_) return;
  boost::asio::post(io_, [this] {
    try {
      if (polls_due_ == 0) return run_turn();
    } catch (...) { // out of memory: the other sockets must still get their turns
      posted_ = false;
      post_turn();
      throw;
    }
    --polls_due_;
    posted_ = false;
    post_turn();
  });
  posted_ = true;
}

void socket_scheduler::run_turn() {
  const auto clock = [] { return process_clock::now(); };
  const auto began = clock();
  const auto now = turns_.run_turn(began, clock);
  posted_ = false;
  const auto next = turns_.next_turn(now);
  if (next == now) {
    polls_due_ = static_cast<int>(std::min<instant::rep>((now - began) / time_per_poll, max_polls));
    return post_turn();
  }
  if (!next || (alarm_set_ && alarm_.expiry() <= *next)) return;
  alarm_.expires_at(*next);
  alarm_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    alarm_set_ = false;
    post_turn();
  });
  alarm_set_ = true;
}

} // namespace rollcall::gateway

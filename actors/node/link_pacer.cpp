#include "actors/node/link_pacer.hpp"

#include <utility>

namespace rollcall::actors {

bool link_pacer::push(message next) {
  // Covers CAF's header, and the memory that a waiting message takes besides its content.
  constexpr std::size_t overhead = 512;
  if (next.is_response && waiting_response_bytes_ >= max_response_bytes) return false;
  next.bytes += overhead;
  if (next.is_response) waiting_response_bytes_ += next.bytes;
  waiting_.push_back(std::move(next));
  send_waiting();
  return true;
}

bool link_pacer::take_measurement_request() {
  return queue_length_ >= window_bytes && !std::exchange(measuring_, true);
}

void link_pacer::set_queue_length(std::size_t bytes) {
  measuring_ = false;
  queue_length_ = bytes;
  send_waiting();
}

void link_pacer::send_waiting() {
  while (!waiting_.empty() && queue_length_ < window_bytes) {
    const auto next = std::move(waiting_.front());
    waiting_.pop_front();
    queue_length_ += next.bytes;
    if (next.is_response) waiting_response_bytes_ -= next.bytes;
    next.send();
  }
}

} // namespace rollcall::actors

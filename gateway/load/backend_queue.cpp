#include "gateway/load/backend_queue.hpp"

#include <utility>

namespace rollcall::gateway {

std::size_t backend_queue::memory_of(const backend_event& x) noexcept {
  return sizeof x + x.topic.size() + x.tail.size();
}

bool backend_queue::rejects() {
  if (empty()
      || (bytes_ < engine_.capacity.backend_queue
          && engine_.env.now() - batches_.front().since < max_wait))
    return false;
  ++engine_.count.refused_backend_events;
  engine_.report_overload(full_text);
  return true;
}

void backend_queue::publish(std::vector<backend_event> events, std::function<void()> done) {
  for (const auto& x : events) bytes_ += memory_of(x);
  batches_.push_back({std::move(events), 0, std::move(done), engine_.env.now()});
  resume();
}

void backend_queue::after_accepted(std::function<void()> task) {
  // Callers that may block stay below this, unless their events are very large.
  constexpr std::size_t max_bytes_ahead = 2 * load_limits::mib;
  if (bytes_ > max_bytes_ahead) return task();
  publish({}, std::move(task));
}

void backend_queue::resume() {
  if (deferred_ || !advance(false)) return;
  deferred_ = true;
  engine_.load.defer([this] { return deferred_ = advance(false); });
}

void backend_queue::flush() { advance(true); }

bool backend_queue::advance(bool all) {
  if (std::exchange(advancing_, true)) return false;
  bool waits_for_sockets = false;
  while (!batches_.empty()) {
    auto& first = batches_.front();
    if (first.published == first.events.size()) {
      const auto done = std::move(first.done);
      batches_.pop_front();
      if (done) done();
      continue;
    }
    const auto& next = first.events[first.published];
    if (!all) {
      if (!engine_.others->takes_backend_events()) break; // The relay calls `resume`.
      waits_for_sockets = !engine_.load.admits_backend_event(next.tail.size());
      if (waits_for_sockets) break;
    }
    ++first.published;
    bytes_ -= memory_of(next);
    broadcast_event(engine_, next);
  }
  advancing_ = false;
  return waits_for_sockets;
}

} // namespace rollcall::gateway

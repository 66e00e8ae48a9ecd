#include "gateway/events/backend_queue.hpp"

#include "gateway/basics/scope_exit.hpp"
#include "gateway/basics/timing.hpp"

#include <span>
#include <utility>

namespace rollcall::gateway {

std::size_t backend_queue::memory_of(const backend_event& x) noexcept {
  return sizeof x + x.topic.size() + x.tail.size();
}

bool backend_queue::rejects() {
  if (empty()
      || (bytes_ < context_.capacity.backend_queue
          && context_.env.now() - batches_.front().since < timing::max_backend_wait))
    return false;
  later_.request(); // in case there was no memory for that
  ++context_.count.refused_backend_events;
  context_.report_overload(full_text);
  return true;
}

void backend_queue::publish(std::vector<backend_event> events, std::function<void()> done,
                            batch_sender sender) {
  batches_.push_back(
      {std::move(events), 0, std::move(done), context_.env.now(), std::move(sender)});
  const auto& added = batches_.back().events;
  for (const auto& x : added) bytes_ += memory_of(x);
  if (added.empty()) ++tasks_;
  resume();
}

void backend_queue::after_accepted(std::function<void()> task) {
  // Callers that may block stay below this, unless their events are very large.
  constexpr std::size_t max_bytes_ahead = 2 * load_limits::mib;
  if (bytes_ > max_bytes_ahead) return task();
  publish({}, std::move(task));
}

void backend_queue::resume() {
  try {
    if (!later_.is_pending() && advance(false)) later_.request();
  } catch (...) { // out of memory: the other events must still be published
    later_.request();
    throw;
  }
}

void backend_queue::flush() { advance(true); }

std::optional<http_reply> backend_queue::ban_rejection(const batch& x) const {
  if (x.sender.key.empty() || context_.bans.empty()) return std::nullopt;
  // A batch begins only if all of it may be sent.
  const auto next =
      std::span{x.events}.subspan(x.published, x.published == 0 ? x.events.size() : 1);
  for (const auto& one : next)
    if (auto why = context_.ban_rejection(one.topic, x.sender.key)) return why;
  return std::nullopt;
}

void backend_queue::drop_first_batch(const http_reply& why) {
  const auto x = std::move(batches_.front());
  batches_.pop_front();
  const auto rest = std::span{x.events}.subspan(x.published);
  for (const auto& one : rest) bytes_ -= memory_of(one);
  if (context_.options.events) // The application may have stored them.
    for (const auto& one : rest) events_.report_loss(one.topic);
  x.sender.on_banned(why);
}

bool backend_queue::advance(bool all) {
  if (std::exchange(advancing_, true)) return false;
  const scope_exit finished{[this] { advancing_ = false; }};
  while (!batches_.empty()) {
    auto& first = batches_.front();
    if (first.published == first.events.size()) {
      if (first.events.empty()) --tasks_;
      const auto done = std::move(first.done);
      batches_.pop_front();
      if (done) done();
      continue;
    }
    if (const auto why = ban_rejection(first)) {
      drop_first_batch(*why);
      continue;
    }
    const auto& next = first.events[first.published];
    if (!all) {
      if (!events_.takes_backend_events()) break; // The relay calls `resume`.
      if (!load_.admits_backend_event(next.topic, next.tail.size(), tasks_ != 0)) return true;
    }
    ++first.published;
    bytes_ -= memory_of(next);
    events_.send(next);
  }
  return false;
}

} // namespace rollcall::gateway

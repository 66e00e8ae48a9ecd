#include "cluster/mesh/reply_queue.hpp"

#include "cluster/wire/key_message.hpp"

#include <limits>

namespace rollcall::cluster {

namespace {

std::size_t queued_bytes(const reply_queue::reply& x) noexcept {
  return sizeof x + x.tracker.size() + x.stamp.size() + x.payload.size();
}

} // namespace

bool reply_queue::is_reply(const dispatch_view& x) noexcept {
  const auto message = x.topic.empty() ? decode_key_message(x.content) : std::nullopt;
  return message && message->what == key_message::kind::response;
}

bool reply_queue::must_wait(const dispatch_view& x, std::size_t max_backlog) const noexcept {
  constexpr std::size_t short_replies_per_backlog = 1024; // These hardly delay the long ones.
  return !waiting_.empty() && x.payload.size() > max_backlog / short_replies_per_backlog
         && is_reply(x);
}

bool reply_queue::push(const envelope& to, const dispatch_view& x, std::size_t max_backlog) {
  reply next{std::string{to.tracker}, to.shard, std::string{to.stamp}, max_backlog,
             std::string{x.payload}};
  const bool fits = waiting_.empty() || bytes_ + queued_bytes(next) <= backlogs * max_backlog;
  if (!fits) {
    std::string batch;
    append_dispatch(batch, {}, without_reply(x.content));
    next.payload = split_dispatches(batch).front().payload;
    next.max_backlog = std::numeric_limits<std::size_t>::max() / 2; // The peer's requests limit it.
  }
  bytes_ += queued_bytes(next);
  waiting_.insert(fits ? waiting_.end() : waiting_.begin(), std::move(next));
  return fits;
}

std::optional<reply_queue::reply> reply_queue::pop(dispatch_backlog& backlog) {
  if (waiting_.empty()) return std::nullopt;
  // A quarter of the backlog is left for the messages that cannot wait.
  if (!backlog.take(waiting_.front().payload.size(), waiting_.front().max_backlog / 4 * 3))
    return std::nullopt;
  backlog.defer_ack(0);
  auto next = std::move(waiting_.front());
  waiting_.pop_front();
  bytes_ -= queued_bytes(next);
  return next;
}

} // namespace rollcall::cluster

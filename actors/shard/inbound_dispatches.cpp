#include "actors/shard/inbound_dispatches.hpp"

#include "actors/basics/notices.hpp"

namespace rollcall::actors {

bool inbound_dispatches::admit(std::size_t messages, std::size_t bytes) {
  constexpr std::size_t mailbox_element_bytes = 256;
  const std::lock_guard guard{mutex_};
  if (state_ != state::open || bytes_ + messages_ * mailbox_element_bytes >= max_bytes) {
    drop(messages);
    return false;
  }
  messages_ += messages;
  bytes_ += bytes;
  return true;
}

void inbound_dispatches::release(std::size_t messages, std::size_t bytes) {
  const std::lock_guard guard{mutex_};
  messages_ -= messages;
  bytes_ -= bytes;
}

void inbound_dispatches::close(bool has_failed) {
  const std::lock_guard guard{mutex_};
  state_ = has_failed ? state::failed : state::stopped;
  if (messages_ != 0) drop(messages_);
}

void inbound_dispatches::drop(std::size_t messages) const {
  *dropped_ += messages;
  if (state_ == state::open)
    notify({notice_level::warning, "message_lost", errc::limit_reached, node_, tracker_,
            "dispatched messages from other nodes are being dropped, because "
                + std::to_string(max_bytes >> 20)
                + " MiB of them are waiting for one shard: dispatch less, or make the tracker's "
                  "handler faster"});
  else
    notify({notice_level::warning, "message_lost", errc::shutting_down, node_, tracker_,
            "dispatched messages from other nodes were dropped, because their shard has exited"},
           state_ == state::failed);
}

} // namespace rollcall::actors

#include "actors/shard/inbound_dispatches.hpp"

#include "actors/monitoring/notices.hpp"

namespace rollcall::actors {

namespace {

template <class Message>
std::size_t bytes_in_mailbox(const Message& message) noexcept {
  constexpr std::size_t mailbox_element_bytes = 256;
  return message.topic.size() + message.content.size() + message.stamp.size()
         + mailbox_element_bytes;
}

} // namespace

bool inbound_dispatches::admit(const cluster::message_for_topic& message) {
  if (bytes_ < max_bytes) {
    bytes_ += bytes_in_mailbox(message);
    return true;
  }
  ++dropped_;
  notify({notice_level::warning, "message_lost", errc::limit_reached, node_, tracker_,
          "dispatched messages from other nodes are being dropped, because "
              + std::to_string(max_bytes >> 20)
              + " MiB of them are waiting for one shard: dispatch less, or make the tracker's "
                "handler faster"});
  return false;
}

void inbound_dispatches::release(const cluster::stamped_message& message) noexcept {
  bytes_ -= bytes_in_mailbox(message);
}

} // namespace rollcall::actors

#include "actors/shard/peer_input.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/call.hpp"

namespace rollcall::actors {

bool peer_input::open(caf::actor_addr shard, caf::actor_addr endpoint) {
  const std::lock_guard guard{mutex_};
  shard_ = std::move(shard);
  endpoint_.swap(endpoint);
  return endpoint_ != endpoint;
}

void peer_input::close() {
  const std::lock_guard guard{mutex_};
  is_closed_ = true;
  arrivals_.clear();
  drop(std::exchange(messages_, 0));
  const cluster::detach_shard request{tracker_, std::exchange(shard_, nullptr)};
  if (const auto endpoint = caf::actor_cast<caf::actor>(std::exchange(endpoint_, nullptr)))
    compat::anon_send(endpoint, request);
}

void peer_input::add(cluster::arrival next, std::size_t messages) {
  std::unique_lock lock{mutex_};
  if (is_closed_ || (messages != 0 && used_bytes() >= max_bytes)) return drop(messages);
  messages_ += messages;
  if (messages != 0) bytes_ += next.bytes.size() + next.stamp.size();
  update_crowding();
  arrivals_.push_back(std::move(next));
  const auto shard = caf::actor_cast<caf::actor>(shard_);
  lock.unlock();
  if (shard) compat::anon_send(shard, timer_msg{task::receive});
}

std::list<cluster::arrival> peer_input::take() {
  const std::lock_guard guard{mutex_};
  return std::exchange(arrivals_, {});
}

void peer_input::count_delivered(std::size_t messages, std::size_t bytes) {
  const std::lock_guard guard{mutex_};
  if (is_closed_) return;
  messages_ -= messages;
  bytes_ -= bytes;
  update_crowding();
}

void peer_input::drop(std::size_t messages) {
  if (messages == 0) return;
  dropped += messages;
  if (is_closed_)
    return notify(
        {notice_level::warning, "message_lost", errc::shutting_down, node_, tracker_,
         "dispatched messages from other nodes were dropped, because their shard has exited"},
        /*needs_action=*/false);
  notify({notice_level::warning, "message_lost", errc::limit_reached, node_, tracker_,
          "dispatched messages from other nodes are being dropped, because "
              + std::to_string(max_bytes >> 20)
              + " MiB of them are waiting for one shard: dispatch less, or make the tracker's "
                "handler faster"});
}

} // namespace rollcall::actors

// What the endpoint has sent to a shard, until the shard takes it.
//
// This queue outlives the shard's actor, whose handle keeps filling it during a restart. So a
// restart loses nothing. Each dispatched message is delivered, or counted and logged as dropped.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/caf/messages.hpp"
#include "cluster/gossip/inbox.hpp"

#include <atomic>
#include <memory>
#include <mutex>

namespace rollcall::actors {

class peer_input {
public:
  /// The endpoint acknowledges a message when it passes it on, so a slow shard needs a limit of its
  /// own: the default `max_dispatch_backlog` of 16 peers, or about a million small messages.
  static constexpr std::size_t max_bytes = 256 * 1024 * 1024;

  peer_input(std::string node, std::string tracker)
      : node_(std::move(node)), tracker_(std::move(tracker)) {}

  /// Sets the actor that gets `task::receive`. Returns true if the endpoint is another one.
  bool open(caf::actor_addr shard, caf::actor_addr endpoint);
  /// Detaches the shard from the endpoint. Call it when the shard will not be restarted.
  void close();

  void add(cluster::arrival, std::size_t messages = 0);
  std::list<cluster::arrival> take();
  void count_delivered(std::size_t messages, std::size_t bytes);

  std::atomic<std::uint64_t> dropped{0};
  /// It is set while three quarters of `max_bytes` are used. The endpoint then slows senders down.
  const std::shared_ptr<std::atomic<bool>> is_crowded = std::make_shared<std::atomic<bool>>(false);

private:
  void drop(std::size_t messages);
  std::size_t used_bytes() const noexcept { return bytes_ + 256 * messages_; }
  void update_crowding() { *is_crowded = used_bytes() >= max_bytes / 4 * 3; }

  const std::string node_;
  const std::string tracker_;
  std::mutex mutex_;
  caf::actor_addr shard_;
  caf::actor_addr endpoint_;
  std::list<cluster::arrival> arrivals_;
  std::size_t messages_ = 0;
  std::size_t bytes_ = 0;
  bool is_closed_ = false;
};

} // namespace rollcall::actors

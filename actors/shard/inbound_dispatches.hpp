// Accounts for the messages that other nodes have dispatched and that a shard has not delivered
// yet. Each of them is delivered, or counted and logged as dropped.
//
// The endpoint acknowledges a message when it passes it on, so `max_dispatch_backlog` does not slow
// a sender down when only the shard is slow.
//
// Thread-safety: any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace rollcall::actors {

class inbound_dispatches {
public:
  /// The default `max_dispatch_backlog` of 16 peers, or about a million small messages.
  static constexpr std::size_t max_bytes = 256 * 1024 * 1024;

  using drop_counter = std::shared_ptr<std::atomic<std::uint64_t>>;
  inbound_dispatches(std::string node, std::string tracker, drop_counter dropped)
      : node_(std::move(node)), tracker_(std::move(tracker)), dropped_(std::move(dropped)) {}

  /// Returns false if the batch is dropped, because the limit is reached or the shard has exited.
  [[nodiscard]] bool admit(std::size_t messages, std::size_t bytes);
  /// Call it when an admitted batch is delivered.
  void release(std::size_t messages, std::size_t bytes);
  /// Call it when the shard exits. `has_failed` is false if the program has stopped it.
  void close(bool has_failed);

private:
  enum class state : std::uint8_t { open, stopped, failed };

  void drop(std::size_t messages) const;

  const std::string node_;
  const std::string tracker_;
  const drop_counter dropped_;
  std::mutex mutex_;
  std::size_t messages_ = 0;
  std::size_t bytes_ = 0;
  state state_ = state::open;
};

} // namespace rollcall::actors

// Limits the messages that other nodes have dispatched and that a shard has not delivered yet.
//
// The endpoint acknowledges a message when it passes it on, so `max_dispatch_backlog` does not slow
// a sender down when only the shard is slow.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/caf/messages.hpp"
#include "cluster/gossip/dispatch_order.hpp"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

namespace rollcall::actors {

class inbound_dispatches {
public:
  /// The default `max_dispatch_backlog` of 16 peers, or about a million small messages.
  static constexpr std::size_t max_bytes = 256 * 1024 * 1024;

  inbound_dispatches(std::string node, std::string tracker)
      : node_(std::move(node)), tracker_(std::move(tracker)) {}

  /// Returns false if the limit is reached. The message is then counted and logged as dropped.
  [[nodiscard]] bool admit(const cluster::message_for_topic&);
  /// Call it when an admitted message is delivered.
  void release(const cluster::stamped_message&) noexcept;
  std::uint64_t dropped() const noexcept { return dropped_; }

private:
  const std::string node_;
  const std::string tracker_;
  std::atomic<std::size_t> bytes_{0};
  std::atomic<std::uint64_t> dropped_{0};
};

} // namespace rollcall::actors

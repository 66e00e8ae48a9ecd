// Brings messages of other gateways into the gateway's thread, up to a limit of bytes.
//
// Thread-safety: any thread.
#pragma once

#include "gateway/engine/engine.hpp"
#include "gateway/rooms/rooms.hpp"

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

namespace rollcall::gateway {

class peer_inbox : public std::enable_shared_from_this<peer_inbox> {
public:
  explicit peer_inbox(engine& e) : engine_(e), post_(e.env.remote_post()) {}

  /// Returns false if the inbox is full. A task of 0 bytes is always taken.
  bool put(std::size_t bytes, std::function<void(engine&)> task) {
    constexpr std::size_t overhead = 256;
    if (waiting_ + bytes > max_bytes_ && bytes != 0) return false;
    waiting_ += bytes += overhead;
    post_([self = shared_from_this(), bytes, task = std::move(task)] {
      self->waiting_ -= bytes;
      task(self->engine_);
    });
    return true;
  }

  /// Records the loss of an event that its sender will not repeat.
  void count_loss() {
    if (lost_++ != 0) return;
    put(0, [self = shared_from_this()](engine& e) {
      e.count.broadcasts_dropped += self->lost_.exchange(0);
      e.topics->report_gap(e.env.now());
    });
  }

private:
  engine& engine_;
  const std::function<void(environment::task)> post_;
  const std::size_t max_bytes_ = engine_.capacity.peer_messages;
  std::atomic<std::size_t> waiting_{0}, lost_{0};
};

} // namespace rollcall::gateway

// Brings messages of other gateways into the gateway's thread, up to a limit of bytes.
//
// Thread-safety: any thread.
#pragma once

#include "gateway/engine/engine.hpp"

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

private:
  engine& engine_;
  const std::function<void(environment::task)> post_;
  const std::size_t max_bytes_ = engine_.capacity.peer_messages;
  std::atomic<std::size_t> waiting_{0};
};

} // namespace rollcall::gateway

// The events of one subscription that its reader has not been sent yet.
//
// Each shard reports its state and then its changes, and the shards are independent. The backlog
// puts that into one order: `reset`, the states of all shards, `synced`, and then the changes.
//
// Pure.
#pragma once

#include "gateway/follow/events.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>

namespace rollcall::gateway {

class event_backlog {
public:
  /// `shards`: how many states make the whole. `reason`: for the event `reset`.
  event_backlog(std::size_t shards, std::string_view reason) : shards_(shards), reason_(reason) {}

  /// Returns false if the shard has reported its state before, which means that it skipped changes.
  [[nodiscard]] bool add_state(std::uint32_t shard, event_text);
  void add_changes(event_text);
  /// Removes and returns the next events; empty if none may be sent now.
  std::string take();

  /// Returns true until all shards have reported their state.
  bool loading() const noexcept { return reported_.size() < shards_; }
  std::size_t state_bytes() const noexcept { return state_.bytes; }
  std::size_t change_bytes() const noexcept { return changes_.bytes; }
  /// Returns true if the state would be a shorter way for the reader to catch up. Changes pile up
  /// while a large state is read, so they may exceed `max_bytes` by the size of that state until
  /// the reader has caught up once.
  bool overflows(std::size_t max_bytes) const noexcept {
    return changes_.bytes > max_bytes + allowance_;
  }

private:
  struct queue {
    void push(std::string events);
    std::string pop();

    std::deque<std::string> parts;
    std::size_t bytes = 0;
  };

  std::size_t shards_;
  std::string reason_;
  std::set<std::uint32_t> reported_;
  std::size_t presences_ = 0;
  std::size_t allowance_ = 0;
  queue state_, changes_;
};

} // namespace rollcall::gateway

// Runs the handler of a user, and detects calls inside it that would block.
#pragma once

#include "cluster/runtime/own_threads.hpp"
#include "rollcall/tracker.hpp"
#include "rollcall/tracker_handler.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace rollcall::actors {

// Detects whether the thread runs a handler: a blocking call inside it would deadlock, since
// the shard waits for the handler.

/// While it exists, the thread runs a handler of that actor system.
class handler_scope {
public:
  explicit handler_scope(const void* system)
      : system_(system), outer_(std::exchange(current(), this)) {
    cluster::own_threads::may_block();
  }
  ~handler_scope() { current() = outer_; }
  handler_scope(const handler_scope&) = delete;
  handler_scope& operator=(const handler_scope&) = delete;

  static bool inside(const void* system) noexcept {
    return current() != nullptr && current()->system_ == system;
  }
  /// The result expires with the innermost scope of this thread, which must exist.
  static std::weak_ptr<void> token() {
    auto& mine = current()->token_;
    if (!mine) mine = std::make_shared<char>();
    return mine;
  }

private:
  static const handler_scope*& current() noexcept {
    thread_local const handler_scope* value = nullptr;
    return value;
  }
  const void* system_;
  const handler_scope* outer_;
  mutable std::shared_ptr<void> token_;
};

// Runs the handler of a user.
//
// Exceptions are caught and returned as texts. Blocking calls of rollcall inside the
// handler are detected (`handler_scope`).

class handler_host {
public:
  explicit handler_host(std::shared_ptr<tracker_state>);

  /// Makes the handler and calls its `init`. An exception gives a stop with `init_failed`.
  init_result start(std::size_t shard, caf::actor_addr self);
  bool present() const noexcept { return handler_ != nullptr; }
  bool wants_first_and_last() const noexcept { return first_and_last_; }

  // Each returns the text of the exception, if one was thrown.
  using failure = std::optional<std::string>;
  /// Asks the handler whether it wants `join::first` and `leave::last`, and keeps its answer.
  failure ask_first_and_last();
  failure handle_diff(const diff&);
  failure handle_info(const info&);
  failure handle_event(const tracker_event&);
  /// Runs any other function of the user in the shard.
  failure run(const std::function<void()>&);

  void end() noexcept;

private:
  std::shared_ptr<tracker_state> home_;
  tracker tracker_; // for the handler_context
  std::unique_ptr<tracker_handler> handler_;
  bool first_and_last_ = false;
};

} // namespace rollcall::actors

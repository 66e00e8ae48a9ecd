// Frees a handler that waits for the future of its own `async` call.
//
// The shard cannot serve the call before the handler has returned. A handler may also pass the
// future on, so the call is not rejected at once: it fails if the handler is still running later.
//
// Thread-safety: none. It is part of the tracker's actor.
#pragma once

#include "actors/lifecycle/actor_work.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace rollcall::actors {

class handler_futures {
public:
  /// A future fails after one to two of these. Handlers that do not block take microseconds.
  static constexpr std::chrono::milliseconds interval{500};

  explicit handler_futures(const actor_work& owner) : owner_(owner) {}

  /// `handler_call` expires when the handler returns.
  void watch(std::weak_ptr<void> handler_call, std::function<void()> fail) {
    if (handler_call.expired()) return;
    if (young_.empty() && old_.empty()) check_later();
    young_.emplace_back(std::move(handler_call), std::move(fail));
  }

private:
  void check_later() {
    owner_.run_after(interval, [this] {
      for (const auto& [handler_call, fail] : std::exchange(old_, std::exchange(young_, {})))
        if (!handler_call.expired()) fail();
      if (!old_.empty()) check_later();
    });
  }

  const actor_work& owner_;
  std::vector<std::pair<std::weak_ptr<void>, std::function<void()>>> young_, old_;
};

} // namespace rollcall::actors

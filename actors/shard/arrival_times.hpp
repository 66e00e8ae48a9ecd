// When the asks in a shard's mailbox have arrived. Their timeouts count from then, and a message
// has no member for that time.
//
// Thread-safety: any thread.
#pragma once

#include "actors/messages/clock.hpp"

#include <caf/fwd.hpp>

#include <mutex>
#include <unordered_map>

namespace rollcall::actors {

class arrival_times {
public:
  void add(const caf::mailbox_element& message) {
    const auto now = steady_now();
    const std::lock_guard guard{mutex_};
    times_[&message] = now;
  }
  /// Returns the current time for a message that was not added.
  cluster::instant take(const caf::mailbox_element& message) {
    const std::lock_guard guard{mutex_};
    const auto found = times_.extract(&message);
    return found ? found.mapped() : steady_now();
  }

private:
  std::mutex mutex_;
  std::unordered_map<const caf::mailbox_element*, cluster::instant> times_;
};

} // namespace rollcall::actors

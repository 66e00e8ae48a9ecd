// Keeps the actors of a tracker's callback subscriptions alive, and ends them with the tracker.
//
// Thread-safety: any thread.
#pragma once

#include "actors/subscriptions/callbacks.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

namespace rollcall::actors {

class callback_workers {
public:
  /// Returns false if the tracker has ended.
  bool add(std::uint64_t id, const callback_worker&);
  void remove(std::uint64_t id);
  /// Lets each worker run the callbacks for the messages that it has, and then exit.
  void finish();
  /// No callback begins after this.
  void close();
  bool empty() const;
  /// Waits for the running callbacks. Returns false when the time is up.
  bool wait_idle(std::chrono::steady_clock::time_point until) const;

private:
  struct worker {
    caf::actor actor;
    std::weak_ptr<callback_queue> queue;
  };
  std::vector<std::shared_ptr<callback_queue>> queues() const;

  mutable std::mutex mutex_;
  bool has_ended_ = false;
  std::map<std::uint64_t, worker> workers_;
  std::vector<std::weak_ptr<callback_queue>> late_; ///< These were removed while a callback ran.
};

} // namespace rollcall::actors

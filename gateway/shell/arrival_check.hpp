// Whether a starting gateway may send lists: an earlier list would show users as offline.
//
// Thread-safety: any thread.
#pragma once

#include "actors/shard/shard_drains.hpp"
#include "rollcall/ready.hpp"

#include <chrono>
#include <mutex>
#include <string>
#include <utility>

namespace rollcall::gateway {

class arrival_check {
public:
  arrival_check(tracker t, ready_check& readiness)
      : tracker_(std::move(t)), readiness_(readiness) {}

  /// Asks the tracker, which blocks for a moment. Returns true once nothing is missing.
  bool poll() {
    if (missing().empty()) return true;
    auto what =
        std::chrono::steady_clock::now() < patient_until_ ? readiness_.missing() : std::string{};
    if (what.empty()) what = actors::missing_drained(tracker_);
    const std::lock_guard guard{mutex_};
    missing_ = std::move(what);
    return missing_.empty();
  }
  /// Returns what was missing at the last `poll`.
  std::string missing() const {
    const std::lock_guard guard{mutex_};
    return missing_;
  }

private:
  const tracker tracker_;
  ready_check& readiness_;
  /// All seeds may be down, or reject this node.
  const std::chrono::steady_clock::time_point patient_until_ =
      std::chrono::steady_clock::now() + std::chrono::seconds{5};
  mutable std::mutex mutex_;
  std::string missing_ = "the gateway is starting";
};

} // namespace rollcall::gateway

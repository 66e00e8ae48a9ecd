// A step of `load_control` that waits for its turn at most once, however often it is requested.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/load/load_control.hpp"

#include <utility>

namespace rollcall::gateway {

class deferred_step {
public:
  deferred_step(load_control& load, load_control::step work)
      : load_(load), work_(std::move(work)) {}
  deferred_step(const deferred_step&) = delete;
  deferred_step& operator=(const deferred_step&) = delete;

  /// Has `load_control` call the step until it returns false.
  void request() {
    if (pending_) return;
    load_.defer([this] { return pending_ = work_(); });
    pending_ = true;
  }
  /// Returns true from `request` until the step has returned false.
  bool is_pending() const noexcept { return pending_; }

private:
  load_control& load_;
  const load_control::step work_;
  bool pending_ = false;
};

} // namespace rollcall::gateway

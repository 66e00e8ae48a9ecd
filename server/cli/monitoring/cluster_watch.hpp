// Observes a node from its start, and keeps the events until the program can report them.
//
// Only the first observer of a node gets the events from before it came, so this one must precede
// those of a gateway.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/cluster_state.hpp"

#include <atomic>
#include <cstddef>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace rollcall::tool {

class cluster_watch {
public:
  void on_event(const cluster_event& x) {
    if (x.kind == cluster_event_kind::resolved || x.kind == cluster_event_kind::peer_up)
      has_addresses_ = true;
    const std::lock_guard guard{mutex_};
    if (report_)
      report_(x);
    else if (waiting_.size() < max_waiting || x.kind == cluster_event_kind::fatal)
      waiting_.push_back(x);
  }

  /// Passes on the events so far, and then each new one.
  void report_to(std::function<void(const cluster_event&)> report) {
    const std::lock_guard guard{mutex_};
    report_ = std::move(report);
    for (const auto& x : std::exchange(waiting_, {})) report_(x);
  }

  /// Returns true once the host name of a seed has been resolved, or a peer has connected.
  bool has_addresses() const noexcept { return has_addresses_; }

private:
  static constexpr std::size_t max_waiting = 65'536; ///< As in the queue of any observer.

  std::atomic<bool> has_addresses_{false};
  std::mutex mutex_; ///< Guards the members below.
  std::function<void(const cluster_event&)> report_;
  std::vector<cluster_event> waiting_;
};

} // namespace rollcall::tool

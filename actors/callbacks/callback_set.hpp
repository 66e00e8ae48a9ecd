// The subscriptions or observers whose callbacks end with one tracker or node. A cancelled one
// stays a member, because its last callback may still run.
//
// Thread-safety: any thread.
#pragma once

#include "actors/callbacks/callback_gate.hpp"

#include <algorithm>
#include <memory>
#include <mutex>
#include <vector>

namespace rollcall::actors {

class callback_set {
public:
  /// The gate is not kept alive.
  void add(std::weak_ptr<callback_gate> gate) {
    const std::lock_guard guard{mutex_};
    if (all_.size() >= prune_at_) {
      std::erase_if(all_, [](const auto& one) { return one.expired(); });
      prune_at_ = 2 * all_.size(); // So pruning takes constant time for each gate.
    }
    all_.push_back(std::move(gate));
  }
  /// Closes all gates, and waits for their callbacks. Returns false when the time is up.
  bool close(callback_gate::time_point until = {}) const {
    const auto all = members();
    for (const auto& one : all) one->close();
    return std::ranges::all_of(all, [until](const auto& one) { return one->wait_idle(until); });
  }
  void keep_until_finished(const std::shared_ptr<void>& token) const {
    for (const auto& one : members()) one->keep_until_finished(token);
  }

private:
  std::vector<std::shared_ptr<callback_gate>> members() const {
    std::vector<std::shared_ptr<callback_gate>> result;
    const std::lock_guard guard{mutex_};
    for (const auto& one : all_)
      if (auto gate = one.lock()) result.push_back(std::move(gate));
    return result;
  }

  mutable std::mutex mutex_;
  std::vector<std::weak_ptr<callback_gate>> all_;
  std::size_t prune_at_ = 0;
};

} // namespace rollcall::actors

// Runs the broker of the links in CAF's network thread, also while the actor system ends.
//
// CAF wakes that thread through a pipe, which it closes first when the system ends. The thread then
// runs for as long as it has descriptors to watch. This executor has a descriptor of its own, so a
// node can still send its last frames.
//
// Thread-safety: any thread.
#pragma once

#include "base/platform.hpp"
#include "cluster/runtime/caf_system.hpp"

#include <memory>
#include <mutex>
#include <vector>

namespace rollcall::cluster {

class network_executor final : public compat::own_executor,
                               public std::enable_shared_from_this<network_executor> {
public:
  /// The executor runs until all copies of the result are gone. `shared_from_this` does not prolong
  /// that. Returns null if the system has no network, or the process has no descriptor left.
  static std::shared_ptr<network_executor> start(caf::actor_system&);

  void execute(caf::resumable*) override;

private:
  class reader;
#if !ROLLCALL_CAF_0
  using own_executor::start; // The function above would hide this one of CAF's scheduler.
#endif

  std::mutex mutex_;
  std::shared_ptr<const platform::wakeup> wakeup_; ///< Is null once the executor has stopped.
  std::vector<caf::resumable*> ready_;
};

} // namespace rollcall::cluster

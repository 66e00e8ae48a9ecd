// Wakes the receivers of many messages together.
//
// Waking a worker of CAF's scheduler costs more than handling a track. If a shard woke one for each
// reply, that worker would be asleep again before the next one.
#pragma once

#include "cluster/runtime/caf_system.hpp"

#include <vector>

namespace rollcall::cluster {

/// While it exists, the actor's messages reach their mailboxes at once, but idle receivers are not
/// scheduled. So the actor must not wait for anything meanwhile. Of nested batches, the outermost
/// one counts. Thread-safety: none.
class wake_batch final : public compat::own_executor {
public:
  explicit wake_batch(caf::local_actor& sender);
  ~wake_batch() override;
  wake_batch(const wake_batch&) = delete;
  wake_batch& operator=(const wake_batch&) = delete;

private:
  void execute(caf::resumable* receiver) override { receivers_.push_back(receiver); }

  caf::local_actor& sender_;
  compat::executor* outer_;
  std::vector<caf::resumable*> receivers_;
};

} // namespace rollcall::cluster

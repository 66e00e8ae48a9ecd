// References to the application's actors that wait for a thread of `blocking_jobs` to drop them.
// If it takes no more, CAF's scheduler does, which also slows down the application that makes them.
//
// A program may free what its actors' destructors use as soon as `stop` has returned. So a tracker
// that stops waits for its pending releases, and a node waits for a limited time. The actor system
// waits for all of them, since a destructor may need its workers.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <chrono>
#include <cstddef>
#include <memory>
#include <vector>

namespace rollcall::cluster {

class pending_releases {
public:
  struct uncount {
    void operator()(caf::actor_system*) const noexcept;
  };
  struct references {
    /// Counts as a running actor of that system. It is destroyed after the other members.
    std::unique_ptr<caf::actor_system, uncount> running;
    std::vector<caf::strong_actor_ptr> actors;
    std::vector<caf::message> contents;

    /// Keeps the system from ending until these references are dropped.
    void count_as_running(caf::actor_system&) noexcept;
    bool empty() const noexcept { return actors.empty() && contents.empty(); }
  };
  struct batch;

  /// Announces a batch, which counts as pending from now on. `owner` is the tracker, or null for a
  /// node.
  static std::shared_ptr<batch> open(caf::actor_system&, const void* owner);
  /// Fills the batch, and passes it to such a thread. Call it once for each batch.
  static void submit(const std::shared_ptr<batch>&, references);

  /// Returns the number of messages in all submitted batches.
  static std::size_t waiting_contents() noexcept;

  /// Gives that owner's batches a thread of their own, so that they do not wait for those of
  /// others. Returns false if none is pending.
  static bool expedite(const caf::actor_system&, const void* owner);
  /// Expedites them, and waits. The caller runs none itself, since it may hold a mutex that they
  /// lock. Returns false at the deadline. It does nothing inside one of these destructors.
  static bool finish(const caf::actor_system&, const void* owner,
                     std::chrono::steady_clock::time_point deadline);
};

} // namespace rollcall::cluster

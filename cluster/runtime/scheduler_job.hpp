// The base class of work that a worker of CAF's scheduler executes without an actor.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

namespace rollcall::cluster {

/// A new job has one reference, which `compat::execute_elsewhere` takes over.
class scheduler_job : public caf::ref_counted, public caf::resumable {
#if ROLLCALL_CAF_0
  void intrusive_ptr_add_ref_impl() final { ref(); }
  void intrusive_ptr_release_impl() final { deref(); }
#else
  void ref_resumable() const noexcept final { ref(); }
  void deref_resumable() const noexcept final { deref(); }
#endif
};

} // namespace rollcall::cluster

namespace rollcall::compat {

/// Queues the job as a message from that worker would. Requires that this thread is that worker.
inline void execute_next(executor& worker, caf::resumable* job) {
#if ROLLCALL_CAF_0
  worker.exec_later(job);
#else
  worker.delay(job);
#endif
}

/// The same, but behind the worker's other jobs.
void execute_last(executor& worker, caf::resumable* job);

} // namespace rollcall::compat

#include "actors/shard/worker_share.hpp"

#include "cluster/runtime/scheduler_job.hpp"

#include <chrono>
#include <memory>
#include <new>

namespace rollcall::actors {

namespace {

/// A job that does nothing. Once it is gone, its worker has been free, or another one was idle.
class worker_probe final : public cluster::scheduler_job {
public:
  resume_result resume(compat::executor* /*worker*/, std::size_t /*most*/) override { return done; }

  const std::shared_ptr<bool> lifetime = std::make_shared<bool>();
};

/// The queries of one worker. Several actors may keep it by waking each other.
struct query_streak {
  unsigned since_probe = 0;
  std::chrono::steady_clock::time_point probed{};
  std::weak_ptr<bool> probe{};
};

} // namespace

bool must_yield(caf::scheduled_actor& actor) noexcept {
  // A probe may wake a thread, which takes longer than a few queries.
  constexpr unsigned min_queries_per_probe = 8;
  // An actor yields after two of these, and waiting for the shard then costs it a few percent.
  constexpr std::chrono::microseconds time_slice{500};
  if (actor.getf(caf::abstract_actor::is_detached_flag) || actor.context() == nullptr) return false;
  thread_local query_streak streak;
  const bool is_probing = !streak.probe.expired();
  if (!is_probing && ++streak.since_probe < min_queries_per_probe) return false;
  const auto now = std::chrono::steady_clock::now();
  if (now - streak.probed < time_slice) return false;
  if (is_probing) return true;
  try {
    auto probe = std::make_unique<worker_probe>();
    streak = {0, now, probe->lifetime};
    compat::execute_next(*actor.context(), probe.release());
    return false;
  } catch (const std::bad_alloc&) {
    return true;
  }
}

} // namespace rollcall::actors

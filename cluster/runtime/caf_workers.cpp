#include "cluster/runtime/caf_workers.hpp"

#include "cluster/runtime/scheduler_job.hpp"

#include <caf/thread_hook.hpp>
#if ROLLCALL_CAF_0
#  include <caf/policy/work_stealing.hpp>
#  include <caf/scheduler/coordinator.hpp>
#endif

#include <chrono>

namespace rollcall {

#if ROLLCALL_CAF_0

// The default workers sleep through new jobs.
void compat::prefer_quick_workers(caf::actor_system_config& cfg) {
  cfg.set("scheduler.policy", caf::atom("sharing"));
}

// Workers that share a queue add each job at its end.
void compat::execute_last(executor& worker, caf::resumable* job) {
  using thief = caf::scheduler::worker<caf::policy::work_stealing>;
  if (auto* const own_queue = dynamic_cast<thief*>(&worker))
    own_queue->external_enqueue(job);
  else
    worker.exec_later(job);
}

#else

void compat::execute_last(executor& worker, caf::resumable* job) { worker.schedule(job); }

// By default, a worker polls 600 times after each job, and tries to steal at only 110 of these
// polls. The others are useless, since a job in its own queue wakes it. So here each poll tries to
// steal, at least as often and for as long as by default.
void cluster::put_worker_settings(const caf::actor_system_config& cfg, caf::settings& to) {
  const auto* const given = caf::get_if<caf::settings>(&cfg.content, "caf.work-stealing");
  if (compat::config_has(cfg, "caf.scheduler.policy") || (given != nullptr && !given->empty()))
    return;
  caf::put(to, "caf.work-stealing.aggressive-poll-attempts", 0);
  caf::put(to, "caf.work-stealing.moderate-poll-attempts", 150);
  caf::put(to, "caf.work-stealing.moderate-steal-interval", 1);
  caf::put(to, "caf.work-stealing.moderate-sleep-duration",
           caf::timespan{std::chrono::microseconds{400}});
}

namespace {

/// It is a hook, because only `init` runs after the user's settings and before the scheduler.
class fewer_polls final : public caf::thread_hook {
public:
  void init(caf::actor_system& system) override {
    // The system was constructed from a mutable config, which may have moved since it got the hook.
    auto& cfg = const_cast<caf::actor_system_config&>(system.config());
    cluster::put_worker_settings(cfg, cfg.content);
  }
  void thread_started(caf::thread_owner /*owner*/) override {}
  void thread_terminates() override {}
};

} // namespace

void compat::prefer_quick_workers(caf::actor_system_config& cfg) {
  cfg.add_thread_hook<fewer_polls>();
}

#endif

} // namespace rollcall

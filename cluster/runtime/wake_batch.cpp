#include "cluster/runtime/wake_batch.hpp"

#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/scheduler_job.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace rollcall::cluster {

namespace {

/// Runs in a worker, and schedules actors as a message from that worker would.
class wake_job final : public scheduler_job {
public:
  explicit wake_job(std::span<caf::resumable* const> actors)
      : actors_(actors.rbegin(), actors.rend()) {} // A worker begins with its latest job.
  ~wake_job() override {
    for (auto* actor : actors_) intrusive_ptr_release(actor);
  }

  resume_result resume(compat::executor* worker, std::size_t /*max_throughput*/) override {
    for (auto* actor : std::exchange(actors_, {})) compat::execute_next(*worker, actor);
    return done;
  }

private:
  std::vector<caf::resumable*> actors_;
};

/// The caller owns a reference to the result.
caf::resumable* job_for(std::span<caf::resumable* const> actors) {
  return actors.size() == 1 ? actors.front() : new wake_job{actors};
}

} // namespace

wake_batch::wake_batch(caf::local_actor& sender) : sender_(sender), outer_(sender.context()) {
#if ROLLCALL_CAF_0
  system_ = &sender.home_system();
#endif
  // A test fixture expects each of its jobs to be an actor.
  if (own_threads::fixture_clock() == nullptr && dynamic_cast<wake_batch*>(outer_) == nullptr)
    sender.context(this);
}

/// Each worker gets an equal share, so that the receivers still run in parallel.
wake_batch::~wake_batch() {
  sender_.context(outer_);
  std::span<caf::resumable* const> rest{receivers_};
  auto shares = rest.size();
  if (shares > 1)
    shares =
        std::clamp<std::size_t>(own_threads::of(sender_.home_system())->caf_workers(), 1, shares);
  for (; shares != 0; --shares) {
    const auto share = rest.first(rest.size() / shares);
    rest = rest.subspan(share.size());
    compat::execute_elsewhere(sender_.home_system(), job_for(share));
  }
}

} // namespace rollcall::cluster

#include "cluster/runtime/wake_batch.hpp"

#include "cluster/runtime/scheduler_job.hpp"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

namespace rollcall::cluster {

namespace {

/// A batch of tracks has as many messages, and as many receivers take about as long as a wake-up.
constexpr std::size_t work_per_wake = 32;

/// CAF tells only a job which worker its thread is.
struct known_worker {
  const caf::actor_system* system = nullptr;
  compat::executor* worker = nullptr;
};
thread_local known_worker worker_of_thread;

/// This thread has borrowed the shard of that batch.
thread_local const wake_batch* borrowed_batch = nullptr;

/// Does what that worker does with a job from its queue.
void run_receiver(caf::actor_system& system, compat::executor& worker, caf::resumable* receiver,
                  std::size_t max_throughput) {
  worker_of_thread = {&system, &worker};
  if (receiver->resume(&worker, max_throughput) == caf::resumable::resume_later)
    compat::execute_last(worker, receiver);
  else
    intrusive_ptr_release(receiver);
}

/// Runs in a worker, and schedules actors as a message from that worker would.
class wake_job final : public scheduler_job {
public:
  wake_job(caf::actor_system& system, std::vector<caf::resumable*> actors)
      : system_(system), actors_(std::move(actors)) {}
  ~wake_job() override {
    for (auto* actor : actors_) intrusive_ptr_release(actor);
  }

  resume_result resume(compat::executor* worker, std::size_t max_throughput) override {
    const auto actors = std::exchange(actors_, {});
    // A worker begins with its latest job.
    for (auto* actor : actors | std::views::drop(1) | std::views::reverse)
      compat::execute_next(*worker, actor);
    run_receiver(system_, *worker, actors.front(), max_throughput);
    return done;
  }

private:
  caf::actor_system& system_;
  std::vector<caf::resumable*> actors_;
};

} // namespace

wake_batch::wake_batch(caf::actor_system& system, std::size_t workers, std::function<void()> watch)
    : home_(system), workers_(std::max<std::size_t>(workers, 1)), watch_(std::move(watch)) {
#if ROLLCALL_CAF_0
  system_ = &system;
#endif
}

// A single message needs no timer, which would wake one more thread.
wake_batch::turn::turn(wake_batch& of) noexcept
    : batch(of),
      earlier(of.backlog_.exchange(0)),
      is_watched(earlier != 0 || borrowed_batch == &of) {
  present_turn_ = this;
}

wake_batch::turn::~turn() { present_turn_ = nullptr; }

void wake_batch::execute(caf::resumable* receiver) {
  if (present(home_) != this) return compat::execute_elsewhere(home_, receiver);
  {
    const std::lock_guard guard{mutex_};
    receivers_.push_back(receiver);
  }
  if (present_turn_->is_watched) watch_();
}

/// `backlog` is 0 if the shard is idle again. Another thread may then be running it already.
void wake_batch::end_turn(std::size_t backlog) {
  if (backlog != 0) backlog_ = backlog;
  if (borrowed_batch == this) return;
  if (backlog == 0 || present_turn_->earlier == 0
      || backlog / work_per_wake != present_turn_->earlier / work_per_wake)
    wake();
}

// The receivers stay in the batch meanwhile, so the timer spreads them if one takes long.
void wake_batch::run_after(compat::executor& worker, std::size_t max_throughput,
                           const std::function<void()>& run_shard) {
  borrowed_batch = this;
  run_shard();
  borrowed_batch = nullptr;
  std::unique_lock lock{mutex_};
  auto count = receivers_.size();
  lock.unlock();
  if (count > work_per_wake) return wake();
  for (; count != 0; --count)
    if (auto* const receiver = take_one()) run_receiver(home_, worker, receiver, max_throughput);
}

caf::resumable* wake_batch::take_one() {
  const std::lock_guard guard{mutex_};
  if (receivers_.empty()) return nullptr;
  auto* const first = receivers_.front();
  receivers_.pop_front();
  return first;
}

/// Each worker gets an equal share, so that the receivers still run in parallel.
void wake_batch::wake() {
  std::unique_lock lock{mutex_};
  if (receivers_.empty()) return;
  const std::vector all(receivers_.begin(), receivers_.end());
  receivers_.clear();
  lock.unlock();
  auto rest = all.begin();
  for (auto shares = static_cast<std::ptrdiff_t>(std::min(all.size(), workers_)); shares != 0;
       --shares) {
    const auto first = std::exchange(rest, rest + (all.end() - rest) / shares);
    compat::execute_elsewhere(home_, new wake_job{home_, {first, rest}});
  }
}

void wake_batch::wake_now() {
  if (present_turn_ != nullptr) present_turn_->batch.wake();
}

bool wake_batch::begin_blocking() {
  if (present_turn_ == nullptr || std::exchange(present_turn_->is_watched, true)) return false;
  wake_now();
  return true;
}

void wake_batch::end_blocking() noexcept { present_turn_->is_watched = false; }

compat::executor* wake_batch::present(const caf::actor_system& system) noexcept {
  if (present_turn_ == nullptr || &present_turn_->batch.home_ != &system) return nullptr;
  return &present_turn_->batch;
}

compat::executor* wake_batch::this_worker(const caf::actor_system& system) noexcept {
  return worker_of_thread.system == &system ? worker_of_thread.worker : nullptr;
}

bool wake_batch::is_worker() noexcept { return worker_of_thread.worker != nullptr; }

void wake_batch::forget_worker() noexcept { worker_of_thread = {}; }

} // namespace rollcall::cluster

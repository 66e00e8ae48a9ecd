#include "cluster/runtime/pending_releases.hpp"

#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/scheduler_job.hpp"
#include "cluster/runtime/simulator.hpp"

#include <caf/actor_registry.hpp>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <list>
#include <mutex>
#include <new>
#include <utility>

namespace rollcall::cluster {

struct pending_releases::batch {
  enum class stage : std::uint8_t { open, submitted, dropping, dropped };

  caf::actor_system& system;
  const void* owner;
  std::list<std::shared_ptr<batch>>::iterator position{};
  stage progress = stage::open;
  references held{};
  bool is_expedited = false;

  bool belongs_to(const caf::actor_system& home, const void* who) const {
    return &system == &home && who == owner;
  }
};

namespace {

using release_batch = pending_releases::batch;

thread_local bool is_dropping_references = false;
std::atomic<std::size_t> submitted_contents{0};

struct all_releases {
  std::mutex mutex; ///< Also guards the batches.
  std::condition_variable changed;
  std::list<std::shared_ptr<release_batch>> pending;

  static all_releases& get() {
    static auto& all = *new all_releases; // Never destroyed: an actor system may be static.
    return all;
  }

  /// Does nothing if another thread has begun. The destructors run without the lock.
  void drop(release_batch& one, std::unique_lock<std::mutex>& lock) {
    if (one.progress != release_batch::stage::submitted) return;
    one.progress = release_batch::stage::dropping;
    lock.unlock();
    const bool outer = std::exchange(is_dropping_references, true);
    const auto contents = one.held.contents.size();
    one.held.contents.clear();
    submitted_contents -= contents;
    one.held.actors.clear();
    one.held.running = nullptr;
    is_dropping_references = outer;
    lock.lock();
    one.progress = release_batch::stage::dropped;
    pending.erase(one.position);
    changed.notify_all();
  }
};

void drop_batch(release_batch& one) {
  std::unique_lock lock{all_releases::get().mutex};
  all_releases::get().drop(one, lock);
}

/// A scheduler that stops destroys its remaining jobs, so no destructor is lost.
class release_job final : public scheduler_job {
public:
  explicit release_job(std::shared_ptr<release_batch> batch) : batch_(std::move(batch)) {}
  ~release_job() override { drop(); }

  resume_result resume(compat::executor* /*worker*/, std::size_t /*max_throughput*/) override {
    drop();
    return done;
  }

private:
  void drop() {
    if (const auto batch = std::exchange(batch_, nullptr)) drop_batch(*batch);
  }

  std::shared_ptr<release_batch> batch_;
};

} // namespace

void pending_releases::uncount::operator()(caf::actor_system* system) const noexcept {
  system->registry().dec_running();
}

void pending_releases::references::count_as_running(caf::actor_system& system) noexcept {
  // The thread that would wait for the count is the one that runs a virtual cluster's jobs.
  if (running || simulator::current() != nullptr) return;
  system.registry().inc_running();
  running.reset(&system);
}

std::shared_ptr<release_batch> pending_releases::open(caf::actor_system& system,
                                                      const void* owner) {
  auto fresh = std::make_shared<batch>(batch{system, owner});
  auto& all = all_releases::get();
  const std::lock_guard guard{all.mutex};
  fresh->position = all.pending.insert(all.pending.end(), fresh);
  return fresh;
}

void pending_releases::submit(const std::shared_ptr<batch>& one, references held) {
  auto& all = all_releases::get();
  std::unique_lock lock{all.mutex};
  submitted_contents += held.contents.size();
  one->held = std::move(held);
  one->progress = batch::stage::submitted;
  if (one->held.empty()) return all.drop(*one, lock);
  lock.unlock();
  try {
    if (!own_threads::of(one->system)->execute_blocking([one] { drop_batch(*one); }))
      compat::execute_elsewhere(one->system, new release_job{one});
  } catch (const std::bad_alloc&) {
    drop_batch(*one);
  }
}

std::size_t pending_releases::waiting_contents() noexcept {
  return submitted_contents.load(std::memory_order_relaxed);
}

bool pending_releases::expedite(const caf::actor_system& system, const void* owner) {
  auto& all = all_releases::get();
  std::unique_lock lock{all.mutex};
  bool is_any_pending = false;
  std::vector<std::shared_ptr<batch>> queued;
  for (const auto& one : all.pending) {
    if (!one->belongs_to(system, owner)) continue;
    is_any_pending = true;
    if (one->progress == batch::stage::submitted && !one->is_expedited) queued.push_back(one);
  }
  lock.unlock();
  if (queued.empty()) return is_any_pending;
  // The earlier job of each batch will find nothing to do.
  const bool has_thread = own_threads::of(queued.front()->system)->execute_in_new_thread([queued] {
    for (const auto& one : queued) drop_batch(*one);
  });
  lock.lock();
  for (const auto& one : queued) one->is_expedited = has_thread;
  return true;
}

bool pending_releases::finish(const caf::actor_system& system, const void* owner,
                              std::chrono::steady_clock::time_point deadline) {
  if (is_dropping_references || !expedite(system, owner)) return true;
  auto& all = all_releases::get();
  std::unique_lock lock{all.mutex};
  std::vector<std::shared_ptr<batch>> mine;
  for (const auto& one : all.pending)
    if (one->belongs_to(system, owner)) mine.push_back(one);
  for (const auto& one : mine) {
    const auto is_dropped = [&one] { return one->progress == batch::stage::dropped; };
    // A virtual cluster has only this thread. One that has begun is further down its stack.
    if (simulator::current() != nullptr)
      all.drop(*one, lock);
    else if (!all.changed.wait_until(lock, deadline, is_dropped))
      return false;
  }
  return true;
}

} // namespace rollcall::cluster

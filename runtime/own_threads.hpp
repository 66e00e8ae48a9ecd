// The threads that execute rollcall's own actors.
//
//     class shard : public cluster::on_own_threads<inner_shard::base> { … };
//
// An actor that calls a blocking function of rollcall occupies a worker of CAF's scheduler
// until our actors have answered. So our actors must not need such a worker: if as many
// actors called at once as there are workers, all would wait for each other. The
// application may also keep its workers busy for long, and our links must not suffer.
//
// Each actor system has its own threads, since a handler of one may wait for another. They
// begin with the first of our actors and end with the last. CAF counts them as actors, so they
// have ended before the actor system does.
#pragma once

#include "rollcall/detail/caf_compat.hpp"
#include "rollcall/detail/caf_system.hpp"
#include "runtime/poll_backoff.hpp"

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>

namespace rollcall::cluster {

/// Thread-safety: any thread.
class own_threads final : public compat::own_executor,
                          public std::enable_shared_from_this<own_threads> {
public:
  /// Returns the threads of that actor system; the same for all actors that run there.
  static std::shared_ptr<own_threads> of(caf::actor_system&);
  /// Returns the number of these threads that the actor system counts as running actors.
  static std::size_t running_in(const caf::actor_system&);

  explicit own_threads(caf::actor_system& system) : system_(system) {}

  /// An actor is about to start. If no thread can be started, the application's scheduler
  /// executes it.
  void enter();
  /// It has ended.
  void leave();
  void execute(caf::resumable*) override;
  /// Call it in a handler before code that may take long, or wait for other actors, such as that of
  /// users. Else the actor that this handler has sent a message may have to wait for its end.
  static void may_block();

private:
  class runner;
  struct present;
  void serve();
  void poll(std::unique_lock<std::mutex>&);
  void wake_one(std::unique_lock<std::mutex>);

  caf::actor_system& system_;
  mutable std::mutex mutex_;
  std::condition_variable work_;
  std::deque<caf::resumable*> ready_;
  std::size_t actors_ = 0, threads_ = 0, idle_ = 0;
  bool polling_ = false;              ///< A thread polls, and nobody has given it work yet.
  std::atomic<unsigned> signals_ = 0; ///< Changes when the polling thread is given work.
  poll_backoff backoff_;
};

/// An actor that is executed by `own_threads`. `Base`: a class of CAF for event-based actors.
template <class Base>
class on_own_threads : public Base {
public:
  explicit on_own_threads(caf::actor_config& cfg)
      : Base(cfg), threads_(own_threads::of(this->home_system())) {}

  using Base::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr x, compat::executor*) override {
    return Base::enqueue(std::move(x), threads_.get());
  }
  void launch(compat::executor*, bool lazy, bool hide) override {
    threads_->enter();
    Base::launch(threads_.get(), lazy, hide);
  }

protected:
  void on_cleanup(const caf::error& why) override {
    Base::on_cleanup(why);
    threads_->leave();
  }

private:
  const std::shared_ptr<own_threads> threads_;
};

} // namespace rollcall::cluster

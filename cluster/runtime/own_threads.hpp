// The threads that execute rollcall's own actors.
//
//     class shard : public cluster::on_own_threads<inner_shard::base> { … };
//
// An actor that calls a blocking function of rollcall occupies a worker of CAF's scheduler
// until our actors have answered. So our actors must not need such a worker: if as many
// actors called at once as there are workers, all would wait for each other. The
// application may also keep its workers busy for long, and our links must not suffer.
//
// A worker may still run an idle shard in their place, but nothing depends on it (actor_loan.hpp).
//
// Each actor system has its own threads, since a handler of one may wait for another. They
// begin with the first of our actors and end with the last. They are hidden from CAF's count of
// running actors, and so are our actors unless the program has to stop them (`placement::enter`).
//
// In a deterministic test fixture there are no such threads: the thread that sends a message to one
// of our actors executes that actor at once. A virtual cluster executes them itself
// (simulator.hpp).
#pragma once

#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/library_turn.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace rollcall::cluster {

class timer_queue;

/// Thread-safety: any thread.
class own_threads final : public compat::own_executor,
                          public std::enable_shared_from_this<own_threads> {
public:
  /// Returns the threads of that actor system; the same for all actors that run there.
  static std::shared_ptr<own_threads> of(caf::actor_system&);

  explicit own_threads(caf::actor_system&);

  bool is_deterministic() const noexcept { return deterministic_; }
  /// Returns the number of workers of the application's scheduler.
  std::size_t caf_workers() const noexcept { return caf_workers_; }
  /// Returns the clock of the test fixture whose actor this thread executes; else null.
  static caf::actor_clock* fixture_clock() noexcept;

  /// An actor is about to start. If no thread can be started, the application's scheduler executes
  /// it. `awaited`: it is in CAF's count of running actors.
  void enter(bool awaited);
  /// It has ended.
  void leave(bool awaited);
  std::size_t awaited_actors() const;
  /// Returns true if a thread could not be started. Each `enter` tries again.
  bool lacks_threads() const;
  /// Waits until no actor and no thread is left. Call it when the actor system ends.
  void wait_until_unused();
  /// Returns null if no thread serves them: without actors, in a test fixture, or for lack of
  /// threads.
  std::shared_ptr<timer_queue> timers() const;
  void execute(caf::resumable*) override;
  /// Executes the actor in this thread, which is a worker of CAF's scheduler, until it is idle or
  /// that time has passed. Our threads get the rest, or all of it if all other workers are guests.
  void run_as_guest(caf::resumable*, std::chrono::steady_clock::time_point end);
  /// An urgent actor precedes all others, and one thread is kept free of those.
  void set_urgent(const caf::resumable*, bool);
  /// Call it in a handler before code that may take long, or wait for other actors, such as that of
  /// users. Else the actor that this handler has sent a message may have to wait for its end.
  /// In a worker of CAF's scheduler, it gives back a borrowed shard.
  static void may_block();
  /// The same for a part of a handler, after which a message again needs no other thread. Do not
  /// use it for a function that the current message owns, because its destructor runs later.
  class blocking_section {
  public:
    blocking_section();
    ~blocking_section();
    blocking_section(const blocking_section&) = delete;
    blocking_section& operator=(const blocking_section&) = delete;

  private:
    own_threads* threads_;
    bool was_unwatched_;
  };

private:
  class runner;
  struct present;
  struct sleeper;
  void start_timers();
  void serve_timers(timer_queue&);
  void serve();
  bool is_urgent(const caf::resumable*) const;
  bool has_work() const;
  void make_ready(caf::resumable*);
  void execute_here(caf::resumable*);
  void wake_one(std::unique_lock<std::mutex>);

  caf::actor_system& system_;
  const bool deterministic_;
  const std::size_t caf_workers_;
  bool executing_here_ = false;
  mutable std::mutex mutex_;
  std::deque<caf::resumable*> ready_;
  std::vector<const caf::resumable*> urgent_;
  std::vector<std::shared_ptr<sleeper>> sleepers_; ///< The threads without work, latest last.
  std::size_t actors_ = 0, threads_ = 0, awaited_ = 0;
  std::size_t occupied_ = 0; ///< The threads that execute an actor which is not urgent.
  std::atomic<std::size_t> guests_{0};
  std::shared_ptr<timer_queue> timers_;
  std::size_t timer_threads_ = 0; ///< That of a closed queue may still be ending.
  std::condition_variable unused_;
};

/// Sends a message without a sender to one of our actors. It cannot be cancelled: number the
/// messages, and ignore old numbers.
void send_after(std::chrono::milliseconds delay, const caf::actor& receiver, caf::message);

/// In a virtual cluster, responds with an error to a request of a blocking actor, and returns true.
bool rejects_blocking_sender(const caf::mailbox_element&);

/// CAF's own handler would print the reason, and so call the application's `inspect`. An actor that
/// monitors others sets its handler later.
void ignore_down_messages(caf::scheduled_actor&);

/// Chooses the executor of one actor.
class placement {
public:
  /// `visible_to_tests`: in a deterministic test fixture, the fixture executes this actor, so that
  /// a test can expect the messages to it.
  explicit placement(caf::actor_system& system, bool visible_to_tests = false)
      : threads_(own_threads::of(system)),
        by_fixture_(visible_to_tests && threads_->is_deterministic()) {}

  compat::executor* executor(compat::executor* caller) const noexcept {
    return by_fixture_ ? caller : threads_.get();
  }
  /// Call it before the launch. `awaited`: the actor system waits for this actor, as for those of
  /// the program. Returns true if the actor must be launched as hidden.
  bool enter(bool awaited) {
    awaited_ = awaited && !threads_->is_deterministic();
    threads_->enter(awaited_);
    return !awaited_;
  }
  void leave() const { threads_->leave(awaited_); }

private:
  const std::shared_ptr<own_threads> threads_;
  const bool by_fixture_;
  bool awaited_ = false;
};

/// An actor that is executed by `own_threads`. `Base`: a class of CAF for event-based actors.
template <class Base>
class on_own_threads : public Base {
public:
  explicit on_own_threads(caf::actor_config& cfg)
      : Base(compat::with_default_mailbox(cfg)), placement_(this->home_system()) {
    ignore_down_messages(*this);
  }

  using Base::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr x, compat::executor* caller) override {
    return enqueue_for(placement_.executor(caller), std::move(x));
  }
  void launch(compat::executor* caller, bool lazy, bool) override {
    const bool hide = placement_.enter(false);
    this->setf(caf::abstract_actor::is_hidden_flag); // as `spawn<caf::hidden>` does
    Base::launch(placement_.executor(caller), lazy, hide);
  }

protected:
  compat::enqueued enqueue_for(compat::executor* executor, caf::mailbox_element_ptr x) {
    if (rejects_blocking_sender(*x) || library_turn::bounces(*this, *x))
      return compat::enqueued(false);
    return Base::enqueue(std::move(x), executor);
  }
  void on_cleanup(const caf::error& why) override {
    library_turn::hold_unread_senders(*this);
    Base::on_cleanup(why);
    placement_.leave();
  }

private:
  placement placement_;
};

} // namespace rollcall::cluster

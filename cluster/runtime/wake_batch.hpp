// Schedules the idle actors that get a message from a shard.
//
// Waking a worker of CAF's scheduler costs more than handling a track. If a shard woke one for each
// reply, that worker would be asleep again before the next one. So messages reach their mailboxes
// at once, but their receivers are woken together: when the shard is idle again, after 32 messages
// of a backlog, or by the timer of its `actor_loan`. A worker that has borrowed the shard runs a
// few receivers itself.
//
// Thread-safety: any thread. A promise of the shard may use this context in another thread.
#pragma once

#include "cluster/runtime/caf_system.hpp"

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>

namespace rollcall::cluster {

class wake_batch final : public compat::own_executor {
public:
  /// `watch` must ensure that `wake` is called soon, whatever the shard's thread does.
  wake_batch(caf::actor_system&, std::size_t workers, std::function<void()> watch);

  /// Calls `handle(context)`, which resumes the shard for up to that many messages.
  template <class Handle>
  caf::resumable::resume_result resume(std::size_t messages, Handle handle) {
    turn present{*this};
    const auto result = handle(this);
    end_turn(result == caf::resumable::resume_later ? present.earlier + messages : 0);
    return result;
  }
  /// Calls `run_shard` in that worker, which must be this thread, and then runs the receivers.
  void run_after(compat::executor& worker, std::size_t max_throughput,
                 const std::function<void()>& run_shard);
  void wake();

  /// Wakes the receivers of the shard that this thread executes, if it executes one.
  static void wake_now();
  /// Ensures that no receiver waits for the code that follows in this turn. Returns false if that
  /// was so already. Otherwise `end_blocking` may undo it.
  static bool begin_blocking();
  static void end_blocking() noexcept;
  /// Returns the context of the shard of that system which this thread executes; else null.
  static compat::executor* present(const caf::actor_system&) noexcept;

  /// Returns this thread if it is a worker of that system, and has run a receiver; else null.
  static compat::executor* this_worker(const caf::actor_system&) noexcept;
  /// The same for any system.
  static bool is_worker() noexcept;
  static void forget_worker() noexcept;

private:
  struct turn {
    explicit turn(wake_batch&) noexcept;
    ~turn();
    turn(const turn&) = delete;
    turn& operator=(const turn&) = delete;

    wake_batch& batch;
    const std::size_t earlier; ///< The messages of this backlog so far.
    bool is_watched;           ///< The timer must see to each receiver.
  };
  static inline thread_local turn* present_turn_ = nullptr;

  void execute(caf::resumable* receiver) override;
  void end_turn(std::size_t backlog);
  caf::resumable* take_one();

  caf::actor_system& home_;
  const std::size_t workers_;
  const std::function<void()> watch_;
  std::atomic<std::size_t> backlog_{0}; ///< It is 0 while the shard runs or is idle.
  std::mutex mutex_;
  std::deque<caf::resumable*> receivers_;
};

} // namespace rollcall::cluster

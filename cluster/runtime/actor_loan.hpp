// Lends an idle actor to the worker that sends it a message, so that no thread must be woken.
//
// Rule: a worker of CAF's scheduler that sends to the idle actor runs it after its other jobs, and
// then the actors that it has sent to. `own_threads` take over if that worker blocks in rollcall or
// is late, if messages pile up, or if any other thread sends. The only worker borrows nothing.
//
// So the actor never runs inside `send` or a blocking call, where its sender may hold locks.
// Whoever first takes the actor out of the loan runs it.
//
// Thread-safety: any thread.
#pragma once

#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/wake_batch.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>

namespace rollcall::cluster {

class actor_loan final : private compat::own_executor,
                         public std::enable_shared_from_this<actor_loan> {
public:
  /// Returns null if a test fixture or a virtual cluster decides what runs.
  static std::shared_ptr<actor_loan> make(caf::actor_system&);
  explicit actor_loan(caf::actor_system&);

  /// Must exist while a message is put into the actor's mailbox.
  class sending {
  public:
    sending(actor_loan&, const caf::mailbox_element&);
    ~sending();
    sending(const sending&) = delete;
    sending& operator=(const sending&) = delete;

    /// Pass it to CAF's `enqueue`.
    compat::executor* executor() const noexcept;

  private:
    actor_loan& loan_;
    const bool may_lend_;
  };

  /// The context in which the actor must run, in any thread.
  wake_batch& receivers() noexcept { return receivers_; }

  /// This thread is about to block, so it gives back what it has borrowed.
  static void give_back();

private:
  using clock = std::chrono::steady_clock;
  class job;
  enum class watch : std::uint8_t { off, unused, used };

  void execute(caf::resumable*) override;
  void run(compat::executor& worker, std::size_t max_throughput);
  void pause_if_slow(clock::time_point began);
  void recall();
  void keep_watch();
  void set_timer();

  caf::actor_system& system_;
  const std::shared_ptr<own_threads> threads_;
  wake_batch receivers_;
  std::atomic<caf::resumable*> actor_{nullptr}; ///< It has messages, and no thread runs it yet.
  std::atomic<clock::time_point> paused_until_{};
  std::atomic<std::uint64_t> short_turns_{0}; ///< Since the last long one.
  std::atomic<watch> watch_{watch::off};
};

} // namespace rollcall::cluster

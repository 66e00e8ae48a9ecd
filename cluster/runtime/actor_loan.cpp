#include "cluster/runtime/actor_loan.hpp"

#include "cluster/runtime/scheduler_job.hpp"
#include "cluster/runtime/simulator.hpp"
#include "cluster/runtime/timer_queue.hpp"

namespace rollcall::cluster {

namespace {

/// This many messages take about as long as waking a thread, which then works beside their sender.
constexpr unsigned max_lent_messages = 8;
/// An actor may wait as long for the turn of another one.
constexpr std::chrono::milliseconds watch_period{2};

} // namespace

/// Each worker has one, so a worker that never returns collects no jobs.
class actor_loan::job final : public scheduler_job {
public:
  static job& of_this_worker() {
    // If an actor calls `exit`, this is destroyed before `atexit` handlers may call rollcall.
    thread_local const struct owner {
      caf::intrusive_ptr<job> mine = caf::make_counted<job>();
      ~owner() { wake_batch::forget_worker(); }
    } present;
    return *present.mine;
  }

  resume_result resume(compat::executor* worker, std::size_t max_throughput) override {
    const auto from = loan.lock();
    is_queued = false;
    if (from) from->run(*worker, max_throughput);
    return done;
  }

  std::atomic<bool> is_queued{false};
  // Only the job's own worker changes these, and `loan` not while another one may steal the job.
  std::weak_ptr<actor_loan> loan;
  const actor_loan* lender = nullptr;
  unsigned messages = 0;
};

std::shared_ptr<actor_loan> actor_loan::make(caf::actor_system& system) {
  if (compat::is_deterministic(system) || simulator::of(system) != nullptr) return nullptr;
  return std::make_shared<actor_loan>(system);
}

actor_loan::actor_loan(caf::actor_system& system)
    : system_(system),
      threads_(own_threads::of(system)),
      receivers_(system, threads_->caf_workers(), [this] { keep_watch(); }) {}

// -- the sender -------------------------------------------------------------------------

// A handler may wait for an actor, so it must not get the only worker. A blocking actor may wait
// for its reply in a way that rollcall does not see.
actor_loan::sending::sending(actor_loan& loan, const caf::mailbox_element& message)
    : loan_(loan),
      may_lend_(wake_batch::this_worker(loan.system_) != nullptr && loan.threads_->caf_workers() > 1
                && library_turn::current() == nullptr
                && !(message.sender
                     && message.sender->get()->getf(caf::abstract_actor::is_blocking_flag))) {}

compat::executor* actor_loan::sending::executor() const noexcept {
  if (may_lend_) return &loan_;
  return loan_.threads_.get();
}

actor_loan::sending::~sending() { // NOLINT(bugprone-exception-escape): only std::bad_alloc
  if (loan_.actor_.load() == nullptr) return;
  if (may_lend_) {
    auto& mine = job::of_this_worker();
    if (mine.is_queued && mine.lender == &loan_ && ++mine.messages < max_lent_messages) return;
  }
  loan_.recall();
}

/// A worker borrows nothing while its previous job is waiting, since it is evidently busy.
void actor_loan::execute(caf::resumable* actor) {
  auto& mine = job::of_this_worker();
  if (mine.is_queued || clock::now() < paused_until_.load()) return threads_->execute(actor);
  actor_ = actor;
  keep_watch();
  mine.loan = weak_from_this();
  mine.lender = this;
  mine.messages = 0;
  mine.is_queued = true;
  mine.ref();
  compat::execute_last(*wake_batch::this_worker(system_), &mine);
}

void actor_loan::give_back() {
  if (!wake_batch::is_worker()) return;
  if (const auto& mine = job::of_this_worker(); mine.is_queued)
    if (const auto from = mine.loan.lock()) from->recall();
}

// -- the worker, and those who take over ------------------------------------------------

void actor_loan::run(compat::executor& worker, std::size_t max_throughput) {
  auto* const actor = actor_.exchange(nullptr);
  if (actor == nullptr) return;
  const auto began = clock::now();
  receivers_.run_after(worker, max_throughput, [&] {
    threads_->run_as_guest(actor, began + watch_period);
    pause_if_slow(began);
  });
}

/// If long turns are frequent, the actor stays with `own_threads` for ten times as long as each. So
/// a handler that waits for a database takes only a tenth of a worker from the application. A rare
/// one is more likely a thread that has lost its CPU.
void actor_loan::pause_if_slow(clock::time_point began) {
  constexpr std::uint64_t rare = 16;
  if (const auto now = clock::now(); now - began <= watch_period)
    ++short_turns_;
  else if (short_turns_.exchange(0) < rare)
    paused_until_ = now + 10 * (now - began);
}

void actor_loan::recall() {
  if (auto* const actor = actor_.exchange(nullptr)) threads_->execute(actor);
}

/// Requires that the timer can already see the work. Then either it passes that work on at its next
/// tick, or this function sees that it is off.
void actor_loan::keep_watch() {
  if (watch_.load() != watch::used && watch_.exchange(watch::used) == watch::off) set_timer();
}

/// The timers of all loans tick together, and each stops after a period without work.
void actor_loan::set_timer() {
  const auto pass_on = [this] {
    recall();
    receivers_.wake();
  };
  const auto tick = [self = shared_from_this(), pass_on] {
    if (auto seen = watch::unused; !self->watch_.compare_exchange_strong(seen, watch::off)) {
      self->watch_ = watch::unused;
      self->set_timer();
    }
    pass_on();
  };
  const auto timers = threads_->timers();
  const auto delay = watch_period - clock::now().time_since_epoch() % watch_period;
  if (timers && timers->add_call(delay, tick)) return;
  watch_ = watch::off;
  pass_on();
}

} // namespace rollcall::cluster

#include "cluster/runtime/own_threads.hpp"

#include "base/platform.hpp"
#include "cluster/runtime/actor_loan.hpp"
#include "cluster/runtime/exit_barrier.hpp"
#include "cluster/runtime/simulator.hpp"
#include "cluster/runtime/timer_queue.hpp"
#include "rollcall/error.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <optional>
#include <thread>

namespace rollcall::cluster {

namespace {

/// Handlers of users may block. CAF has the same minimum by default.
constexpr std::size_t min_threads = 4;

std::size_t cpu_count() {
  static const auto cpus = platform::usable_cpus();
  return cpus;
}

/// As many as CAF's scheduler has, if there are CPUs for them, and one for urgent actors.
std::size_t thread_count_for(std::size_t caf_workers) {
  return 1 + std::max(min_threads, std::min(cpu_count(), caf_workers));
}

/// Messages that an actor may handle while others wait for a thread.
constexpr std::size_t most_in_a_row = 128;

/// Delays `exit()` while this thread executes an actor, until the actor calls `may_block`.
thread_local std::optional<caf_use>* exit_delay = nullptr;

/// The rest of `exit()` takes milliseconds. If the process outlives the wait, the destructor of
/// another library is probably waiting for our actors, so they must run again.
void wait_for_process_exit() {
  static const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{1};
  std::this_thread::sleep_until(deadline);
}

bool run_in_turn(compat::present_thread& here, caf::resumable* actor, std::size_t count) {
  const library_turn turn{actor};
  return here.run(actor, count);
}

/// Returns false if messages are left. A message from another node refers to a table of CAF that
/// `exit()` destroys.
bool run_messages(compat::present_thread& here, caf::resumable* actor, std::size_t count) {
  std::optional<caf_use> in_use{std::in_place};
  if (!*in_use) wait_for_process_exit();
  exit_delay = &in_use;
  const bool done = run_in_turn(here, actor, count);
  exit_delay = nullptr;
  return done;
}

/// Returns false if messages are left. Slow handlers shorten the turn, because other actors would
/// otherwise wait for seconds.
bool run_turn(compat::present_thread& here, caf::resumable* actor) {
  constexpr std::size_t messages_per_check = 8;
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds{2};
  for (std::size_t handled = 0; handled < most_in_a_row; handled += messages_per_check) {
    if (run_messages(here, actor, messages_per_check)) return true;
    if (std::chrono::steady_clock::now() >= end) break;
  }
  return false;
}

thread_local caf::actor_clock* clock_of_fixture = nullptr;

struct all_threads {
  std::mutex mutex;
  std::map<const caf::actor_system*, std::weak_ptr<own_threads>> by_system;

  static all_threads& get() {
    static auto& all = *new all_threads;
    return all;
  }
};

} // namespace

/// What the calling thread executes, if it is one of ours. A handler is usually brief, and the
/// actor that gets its message would need another thread: to wake one takes longer than the rest of
/// the handler. So this thread executes the first such actor itself, afterwards.
struct own_threads::present {
  own_threads* threads = nullptr; ///< null: nothing, or something that may take long
  bool owes = false;              ///< an actor has no thread yet but this one

  static present& get() noexcept {
    thread_local present x;
    return x;
  }
};

struct own_threads::sleeper {
  std::condition_variable signal;
  bool woken = false;
};

class own_threads::runner : public caf::blocking_actor {
public:
  runner(caf::actor_config& cfg, std::function<void()> body)
      : caf::blocking_actor(cfg), body_(std::move(body)) {}
  const char* name() const override { return "rollcall.thread"; }
  void act() override { std::exchange(body_, nullptr)(); }

private:
  std::function<void()> body_;
};

own_threads::own_threads(caf::actor_system& system)
    : system_(system),
      deterministic_(compat::is_deterministic(system)),
      caf_workers_(compat::config_value<std::size_t>(system.config(),
                                                     compat::config_key("scheduler.max-threads"))
                       .value_or(std::max(min_threads, cpu_count()))) {}

std::shared_ptr<own_threads> own_threads::of(caf::actor_system& system) {
  auto& all = all_threads::get();
  const std::lock_guard guard{all.mutex};
  auto& entry = all.by_system[&system];
  if (auto x = entry.lock()) return x;
  auto result = std::make_shared<own_threads>(system);
  entry = result;
  std::erase_if(all.by_system, [](const auto& x) { return x.second.expired(); });
  return result;
}

std::size_t own_threads::awaited_actors() const {
  const std::lock_guard guard{mutex_};
  return awaited_;
}

bool own_threads::lacks_threads() const {
  const std::lock_guard guard{mutex_};
  return actors_ != 0 && (threads_ < thread_count_for(caf_workers_) || !timers_);
}

void own_threads::wait_until_unused() {
  std::unique_lock lock{mutex_};
  unused_.wait(lock, [this] { return actors_ == 0 && threads_ == 0 && timer_threads_ == 0; });
}

std::shared_ptr<timer_queue> own_threads::timers() const {
  const std::lock_guard guard{mutex_};
  return timers_;
}

/// Holds the lock meanwhile, so that nobody adds a timer to a queue that gets no thread.
void own_threads::start_timers() {
  const std::lock_guard guard{mutex_};
  if (timers_) return;
  auto timers = std::make_shared<timer_queue>();
  const std::function<void()> body = [self = shared_from_this(), timers] {
    self->serve_timers(*timers);
  };
  if (!compat::spawn_thread<runner>(system_, body)) return;
  timers_ = std::move(timers);
  ++timer_threads_;
}

void own_threads::serve_timers(timer_queue& timers) {
  timers.serve();
  const std::lock_guard guard{mutex_};
  if (--timer_threads_ == 0) unused_.notify_all();
}

void send_after(std::chrono::milliseconds delay, const caf::actor& receiver, caf::message content) {
  const auto timers = own_threads::of(receiver->home_system())->timers();
  if (timers && timers->add_message(delay, receiver, content)) return;
  // The `anon_mail` of CAF 1.1 would add the delay to the real time, also in a test fixture.
  auto& clock = receiver->home_system().clock();
  clock.schedule_message(clock.now() + delay, caf::actor_cast<caf::strong_actor_ptr>(receiver),
                         compat::make_element(nullptr, caf::make_message_id(), std::move(content)));
}

bool rejects_blocking_sender(const caf::mailbox_element& x) {
  if (!x.mid.is_request() || simulator::current() == nullptr || !x.sender
      || !x.sender->get()->getf(caf::abstract_actor::is_blocking_flag))
    return false;
  compat::reject(x, make_error(errc::would_deadlock,
                               "a virtual cluster does not run while a scoped_actor waits: call "
                               "the functions of a tracker, or send from an event-based actor"));
  return true;
}

void ignore_down_messages(caf::scheduled_actor& self) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  self.set_down_handler([](caf::down_msg& /*stray*/) {});
#pragma GCC diagnostic pop
}

void own_threads::enter(bool awaited) {
  if (deterministic_ || simulator::of(system_) != nullptr) return;
  std::size_t missing = 0;
  {
    const std::lock_guard guard{mutex_};
    ++actors_;
    if (awaited) ++awaited_;
    missing = thread_count_for(caf_workers_) - threads_;
    threads_ += missing;
  }
  const std::function<void()> body = [self = shared_from_this()] { self->serve(); };
  while (missing != 0 && compat::spawn_thread<runner>(system_, body)) --missing;
  if (missing == 0) return start_timers();
  std::deque<caf::resumable*> left;
  {
    const std::lock_guard guard{mutex_};
    threads_ -= missing;
    if (threads_ == 0) left.swap(ready_);
  }
  for (auto* x : left) compat::execute_elsewhere(system_, x);
}

void own_threads::leave(bool awaited) {
  if (deterministic_ || simulator::of(system_) != nullptr) return;
  const std::lock_guard guard{mutex_};
  if (awaited) --awaited_;
  if (--actors_ != 0) return;
  if (timers_) std::exchange(timers_, nullptr)->close();
  unused_.notify_all();
  for (const auto& thread : std::exchange(sleepers_, {})) {
    thread->woken = true;
    thread->signal.notify_one();
  }
}

caf::actor_clock* own_threads::fixture_clock() noexcept { return clock_of_fixture; }

// Actors that get messages meanwhile wait for their turn, so the stack does not grow.
void own_threads::execute_here(caf::resumable* x) {
  ready_.push_back(x);
  if (std::exchange(executing_here_, true)) return;
  const auto alive = weak_from_this().lock(); // the last actor may be destroyed below
  auto* const outer = std::exchange(clock_of_fixture, &system_.clock());
  compat::present_thread here{system_};
  while (!ready_.empty()) {
    auto* const next = ready_.front();
    ready_.pop_front();
    if (!run_in_turn(here, next, most_in_a_row)) ready_.push_back(next);
  }
  clock_of_fixture = outer;
  executing_here_ = false;
}

void own_threads::set_urgent(const caf::resumable* x, bool urgent) {
  const std::lock_guard guard{mutex_};
  std::erase(urgent_, x);
  if (urgent) urgent_.push_back(x);
}

/// Requires the mutex, as the next two do.
bool own_threads::is_urgent(const caf::resumable* x) const {
  return std::find(urgent_.begin(), urgent_.end(), x) != urgent_.end();
}

/// Handlers that block must not take the last thread, or the links would time out.
bool own_threads::has_work() const {
  return !ready_.empty()
         && (occupied_ == 0 || occupied_ + 1 < threads_ || is_urgent(ready_.front()));
}

/// Urgent actors take turns among themselves.
void own_threads::make_ready(caf::resumable* x) {
  if (!ready_.empty() && is_urgent(x))
    ready_.insert(std::ranges::find_if(ready_, [this](auto* other) { return !is_urgent(other); }),
                  x);
  else
    ready_.push_back(x);
}

void own_threads::execute(caf::resumable* x) {
  if (deterministic_) return execute_here(x);
  if (auto* const simulation = simulator::of(system_)) return simulation->execute(system_, x);
  std::unique_lock lock{mutex_};
  if (threads_ == 0) {
    lock.unlock();
    return compat::execute_elsewhere(system_, x);
  }
  make_ready(x);
  if (auto& here = present::get(); here.threads == this && !here.owes) {
    here.owes = true;
    return;
  }
  wake_one(std::move(lock));
}

/// The guest counts as an actor, so the actor system cannot end under it.
void own_threads::run_as_guest(caf::resumable* x, std::chrono::steady_clock::time_point end) {
  std::unique_lock lock{mutex_};
  if (guests_ + 1 >= caf_workers_) {
    lock.unlock();
    return execute(x);
  }
  ++guests_;
  ++actors_;
  lock.unlock();
  compat::present_thread here{system_};
  bool done = run_messages(here, x, 1);
  while (!done && std::chrono::steady_clock::now() < end) done = run_messages(here, x, 1);
  if (!done) execute(x);
  --guests_;
  leave(false);
}

void own_threads::may_block() {
  wake_batch::begin_blocking();
  actor_loan::give_back();
  if (exit_delay != nullptr) exit_delay->reset();
  auto& here = present::get();
  auto* const threads = std::exchange(here.threads, nullptr);
  if (std::exchange(here.owes, false)) threads->wake_one(std::unique_lock{threads->mutex_});
}

own_threads::blocking_section::blocking_section()
    : threads_(present::get().threads), was_unwatched_(wake_batch::begin_blocking()) {
  may_block();
}

own_threads::blocking_section::~blocking_section() {
  present::get().threads = threads_;
  if (was_unwatched_) wake_batch::end_blocking();
}

/// Wakes the thread that slept last, whose caches and heap the actor has probably just used.
/// Signals after it has unlocked, so that this thread does not run into the lock.
void own_threads::wake_one(std::unique_lock<std::mutex> lock) {
  if (sleepers_.empty() || !has_work()) return;
  const auto thread = std::move(sleepers_.back());
  sleepers_.pop_back();
  thread->woken = true;
  lock.unlock();
  thread->signal.notify_one();
}

void own_threads::serve() {
  compat::present_thread here{system_};
  auto& now = present::get();
  const auto me = std::make_shared<sleeper>();
  std::unique_lock lock{mutex_};
  for (;;) {
    while (!has_work() && actors_ != 0) {
      me->woken = false;
      sleepers_.push_back(me);
      me->signal.wait(lock, [&] { return me->woken; });
    }
    if (ready_.empty()) break;
    auto* const next = ready_.front();
    ready_.pop_front();
    const bool occupies = !is_urgent(next);
    if (occupies) ++occupied_;
    const bool leaves_work = !occupies && has_work(); // It may have waited for this thread's place.
    lock.unlock();
    if (leaves_work) wake_one(std::unique_lock{mutex_});
    now = {this, false};
    bool done = run_messages(here, next, 1);
    if (!done) {
      may_block(); // there are more messages
      done = run_turn(here, next);
    }
    now = {};
    lock.lock();
    if (occupies) --occupied_;
    if (!done) make_ready(next);
  }
  if (--threads_ == 0) unused_.notify_all();
}

} // namespace rollcall::cluster

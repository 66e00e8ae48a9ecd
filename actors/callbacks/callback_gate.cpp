#include "actors/callbacks/callback_gate.hpp"

#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/simulator.hpp"
#include "cluster/runtime/user_code.hpp"

#include <condition_variable>
#include <map>
#include <utility>

namespace rollcall::actors {

namespace {

struct gate_lock {
  std::mutex mutex;
  std::condition_variable released; ///< a gate has lost its holder

  /// Never destroyed, since a callback may still run while the process exits.
  static gate_lock& get() {
    static auto& one = *new gate_lock;
    return one;
  }
};

} // namespace

struct callback_gate::thread_state {
  const callback_gate* calling = nullptr;   ///< the innermost gate whose call runs
  const callback_gate* waits_for = nullptr; ///< while the thread is in `wait_idle`
};

callback_gate::thread_state& callback_gate::this_thread() {
  if (const auto* const simulation = cluster::simulator::current()) {
    thread_local std::map<std::size_t, thread_state> by_depth;
    if (simulation->depth() != 0) return by_depth[simulation->depth()];
  }
  thread_local thread_state state;
  return state;
}

void callback_gate::on_close(std::function<void()> f) {
  const std::lock_guard guard{gate_lock::get().mutex};
  on_close_ = std::move(f);
}

std::optional<std::string> callback_gate::call(const std::function<void()>& f) {
  auto& me = this_thread();
  std::unique_lock lock{gate_lock::get().mutex};
  if (closed_) return std::nullopt;
  holder_ = &me;
  lock.unlock();
  const auto* const outer = std::exchange(me.calling, this);
  auto thrown = call_user_code(f);
  me.calling = outer;
  lock.lock();
  holder_ = nullptr;
  if (closed_)
    destroy_captures(lock);
  else
    gate_lock::get().released.notify_all();
  return thrown;
}

bool callback_gate::current_call_is_cancelled() {
  const auto* const gate = this_thread().calling;
  const std::lock_guard guard{gate_lock::get().mutex};
  return gate != nullptr && gate->closed_;
}

void callback_gate::close() { close(false); }

void callback_gate::cancel() {
  close(true);
  (void)wait_idle();
}

void callback_gate::close(bool caller_waits) {
  std::unique_lock lock{gate_lock::get().mutex};
  if (std::exchange(closed_, true)) return;
  const bool running = holder_ != nullptr;
  const auto report = running ? std::exchange(on_close_, nullptr) : nullptr;
  lock.unlock();
  closed(!running && !caller_waits);
  if (report) report();
}

void callback_gate::closed(bool captures_left) {
  if (captures_left) destroy_captures();
}

void callback_gate::destroy_captures() {
  std::unique_lock lock{gate_lock::get().mutex};
  if (has_captures_to_destroy()) destroy_captures(lock);
}

void callback_gate::destroy_captures(std::unique_lock<std::mutex>& lock) {
  holder_ = &this_thread();
  auto captures = std::move(captures_);
  auto report = std::exchange(on_close_, nullptr);
  lock.unlock();
  if (captures) cluster::own_threads::may_block(); // a destructor may wait for an actor
  captures.reset();
  // This may use the actor system, which a waiter may destroy as soon as it wakes.
  if (report) std::exchange(report, nullptr)();
  lock.lock();
  holder_ = nullptr;
  finished_ = true;
  gate_lock::get().released.notify_all();
  auto token = std::move(token_);
  lock.unlock();
  token = nullptr;
  lock.lock();
}

bool callback_gate::is_open() const {
  const std::lock_guard guard{gate_lock::get().mutex};
  return !closed_;
}

void callback_gate::keep_until_finished(std::shared_ptr<void> token) {
  const std::lock_guard guard{gate_lock::get().mutex};
  if (!finished_) token_.swap(token);
}

bool callback_gate::this_thread_is_in_call() { return this_thread().calling != nullptr; }

// The chain ends, because the thread that would close a cycle finds it here and does not wait.
bool callback_gate::is_held_up_by(const thread_state& thread) const {
  for (const auto* x = this; x != nullptr && x->holder_ != nullptr; x = x->holder_->waits_for)
    if (x->holder_ == &thread) return true;
  return false;
}

bool callback_gate::waits_for_this_thread() const {
  const std::lock_guard guard{gate_lock::get().mutex};
  return is_held_up_by(this_thread());
}

bool callback_gate::wait_idle(time_point until) {
  auto& me = this_thread();
  auto& all = gate_lock::get();
  std::unique_lock lock{all.mutex};
  while (holder_ != nullptr || has_captures_to_destroy()) {
    if (is_held_up_by(me)) return true;
    if (cluster::steady_time() >= until) return false;
    if (has_captures_to_destroy()) {
      destroy_captures(lock);
      break;
    }
    if (auto* const simulation = cluster::simulator::current()) {
      // The callback is further down this stack, so it cannot return first.
      if (until == time_point::max())
        simulation->fail("a subscription was cancelled while its callback was in a blocking call: "
                         "cancel it in the test itself, or use async in the callback");
      return false;
    }
    me.waits_for = this;
    if (until == time_point::max())
      all.released.wait(lock);
    else
      all.released.wait_until(lock, until);
    me.waits_for = nullptr;
  }
  return true;
}

} // namespace rollcall::actors

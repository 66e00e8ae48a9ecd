#include "actors/callbacks/callbacks.hpp"

#include "cluster/runtime/simulator.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace rollcall::actors {

using namespace std::chrono_literals;

namespace {

constexpr auto longest_idle = 2s;
/// Functions that one queue may run before the thread goes to another queue that waits.
constexpr int most_in_a_row = 16;

} // namespace

/// All queues and threads of the process. Never destroyed, since a thread may still run
/// while the process ends.
struct callback_threads {
  std::mutex mutex;
  std::condition_variable work; ///< something is in `ready`, or a thread has to end
  std::deque<std::shared_ptr<callback_queue>> ready;
  std::size_t threads = 0, idle = 0, queues = 0;

  static callback_threads& get() {
    static auto& all = *new callback_threads;
    return all;
  }

  /// Requires the mutex. Returns false if there is no thread and none can be started.
  bool grow() {
    if (threads >= most_callback_threads) return true;
    try {
      std::thread{[this] { serve(); }}.detach();
      ++threads;
    } catch (const std::system_error&) {
      return threads != 0;
    }
    return true;
  }

  /// Requires the mutex. If the result is true, the caller must notify a thread.
  [[nodiscard]] bool schedule(callback_queue& x) {
    if (x.scheduled_ || x.work_.empty()) return false;
    x.scheduled_ = true;
    if (auto* const simulation = cluster::simulator::current()) {
      simulation->post(0ms, [this, queue = x.shared_from_this()](bool is_cancelled) {
        if (is_cancelled) queue->close();
        std::unique_lock lock{mutex};
        run(lock, *queue);
      });
      return false;
    }
    ready.push_back(x.shared_from_this());
    if (ready.size() > idle) (void)grow();
    return true;
  }

  void serve() {
    std::unique_lock lock{mutex};
    for (;;) {
      ++idle;
      const bool called =
          work.wait_for(lock, longest_idle, [this] { return !ready.empty() || queues == 0; });
      --idle;
      if (ready.empty() && (queues == 0 || (!called && threads > 1))) break;
      if (ready.empty()) continue;
      auto x = std::move(ready.front());
      ready.pop_front();
      run(lock, *x);
      lock.unlock();
      x.reset(); // may be the last reference
      lock.lock();
    }
    --threads;
  }

  /// Requires the mutex; releases it meanwhile.
  void run(std::unique_lock<std::mutex>& lock, callback_queue& x) {
    for (int i = 0; !x.work_.empty() && (i < most_in_a_row || ready.empty()); ++i) {
      auto f = std::move(x.work_.front());
      x.work_.pop_front();
      lock.unlock();
      x.run(f);
      f = nullptr;
      lock.lock();
    }
    x.scheduled_ = false;
    if (schedule(x)) work.notify_one();
  }
};

callback_queue::callback_queue(std::shared_ptr<void> payload) : callback_gate(std::move(payload)) {}

std::shared_ptr<callback_queue> callback_queue::make(std::shared_ptr<void> payload) {
  auto& all = callback_threads::get();
  std::shared_ptr<callback_queue> result{new callback_queue{std::move(payload)}};
  const std::lock_guard guard{all.mutex};
  ++all.queues; // the destructor decrements it
  if (all.threads == 0 && cluster::simulator::current() == nullptr && !all.grow()) return nullptr;
  return result;
}

callback_queue::~callback_queue() {
  auto& all = callback_threads::get();
  const std::lock_guard guard{all.mutex};
  if (--all.queues == 0) all.work.notify_all();
}

void callback_queue::push(std::function<void()> f) {
  auto& all = callback_threads::get();
  std::unique_lock lock{all.mutex};
  if (closed_) return;
  work_.push_back(std::move(f));
  if (!all.schedule(*this)) return;
  lock.unlock(); // The thread would otherwise wake up only to wait for the mutex.
  all.work.notify_one();
}

std::size_t callback_queue::waiting() const {
  auto& all = callback_threads::get();
  const std::lock_guard guard{all.mutex};
  return work_.size();
}

void callback_queue::closed(bool captures_left) {
  auto& all = callback_threads::get();
  std::deque<std::function<void()>> dropped; // destroyed without the lock
  const std::lock_guard guard{all.mutex};
  closed_ = true;
  dropped.swap(work_);
  if (!captures_left) return;
  work_.emplace_back(); // `run` destroys the captures
  if (all.schedule(*this)) all.work.notify_one();
}

void callback_queue::run(const std::function<void()>& f) {
  if (!f) return destroy_captures();
  (void)call(f);
}

} // namespace rollcall::actors

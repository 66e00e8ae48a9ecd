#include "actors/subscriptions/callbacks.hpp"

#include "actors/handles/call.hpp"
#include "actors/monitoring/notices.hpp"
#include "actors/lifecycle/pool.hpp"
#include "runtime/own_threads.hpp"
#include "runtime/user_code.hpp"
#include "rollcall/detail/caf_system.hpp"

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

  /// Requires the mutex.
  void schedule(callback_queue& x) {
    if (x.scheduled_ || x.work_.empty()) return;
    x.scheduled_ = true;
    ready.push_back(x.shared_from_this());
    if (ready.size() > idle) (void)grow();
    work.notify_one();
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
    schedule(x);
  }
};

callback_queue::callback_queue(std::shared_ptr<void> payload) : callback_gate(std::move(payload)) {}

std::shared_ptr<callback_queue> callback_queue::make(std::shared_ptr<void> payload) {
  auto& all = callback_threads::get();
  std::shared_ptr<callback_queue> result{new callback_queue{std::move(payload)}};
  const std::lock_guard guard{all.mutex};
  ++all.queues; // the destructor decrements it
  if (all.threads == 0 && !all.grow()) return nullptr;
  return result;
}

callback_queue::~callback_queue() {
  auto& all = callback_threads::get();
  const std::lock_guard guard{all.mutex};
  if (--all.queues == 0) all.work.notify_all();
}

void callback_queue::push(std::function<void()> f) {
  auto& all = callback_threads::get();
  const std::lock_guard guard{all.mutex};
  if (closed_) return;
  work_.push_back(std::move(f));
  all.schedule(*this);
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
  all.schedule(*this);
}

void callback_queue::run(const std::function<void()>& f) {
  if (!f) return destroy_captures();
  // It closes inside the call, so that no waiter finds it idle and open in between.
  (void)call([&] {
    if (const auto thrown = call_user_code(f)) close(*thrown);
  });
}

// -- subscriptions of trackers ---------------------------------------------------------

namespace {

/// The payload of a queue.
struct callbacks {
  subscription_callbacks subscription;
  event_callback event;
};

/// Events have no credit: beyond this number of waiting events, new ones are dropped.
constexpr std::size_t most_waiting_events = 65'536;

class callback_actor : public cluster::on_own_threads<caf::event_based_actor> {
public:
  callback_actor(caf::actor_config& cfg, std::weak_ptr<pool> home, std::uint64_t key,
                 std::shared_ptr<callback_queue> queue, const callbacks& what)
      : on_own_threads(cfg),
        home_(std::move(home)),
        key_(key),
        queue_(std::move(queue)),
        what_(&what) {}

  const char* name() const override { return "rollcall.callbacks"; }

  caf::behavior make_behavior() override {
    return {
        [this](const state_msg& x) {
          return run([what = what_, x] {
            if (what->subscription.state) what->subscription.state(x.shard, x.presences);
          });
        },
        [this](const diff_msg& x) {
          return run([what = what_, x] {
            if (what->subscription.diff) what->subscription.diff(x.shard, *x.changes);
          });
        },
        [this](const event_msg& x) {
          if (queue_->waiting() >= most_waiting_events) return;
          queue_->push([what = what_, x] {
            if (what->event) what->event(x.event);
          });
        },
        [](const call_msg& x) { x.run(); },
    };
  }

  void finish() {
    queue_->push([queue = std::weak_ptr{queue_}] {
      if (const auto x = queue.lock()) x->close();
    });
  }

  void on_exit() override {
    queue_->close();
    // CAF 0.17 answers nothing when a promise is destroyed.
    for (auto& x : std::exchange(waiting_, {})) compat::deliver_done(x);
    if (auto home = home_.lock()) home->workers().remove(key_);
  }

private:
  /// The queue keeps its payload while functions run, and `what_` is part of the payload.
  caf::response_promise run(std::function<void()> f) {
    auto promise = make_response_promise();
    waiting_.push_back(promise);
    queue_->push([f = std::move(f), me = caf::weak_actor_ptr{ctrl()}] {
      f();
      run_in<callback_actor>(me.lock(), [](callback_actor& x) { x.answer_first(); });
    });
    return promise;
  }

  void answer_first() {
    if (waiting_.empty()) return;
    auto first = std::move(waiting_.front());
    waiting_.pop_front();
    compat::deliver_done(first);
  }

  std::weak_ptr<pool> home_;
  std::uint64_t key_;
  std::shared_ptr<callback_queue> queue_;
  const callbacks* what_;
  std::deque<caf::response_promise> waiting_; // in the order of the queue
};

} // namespace

callback_worker spawn_callback_actor(const std::shared_ptr<pool>& home, subscription_callbacks x,
                                     event_callback on_event) {
  auto what = std::make_shared<callbacks>();
  what->subscription = std::move(x);
  what->event = std::move(on_event);
  callback_worker result;
  result.queue = callback_queue::make(what);
  if (!result.queue) return result;
  const auto key = next_subscription_key();
  const compat::caller_thread mine;
  result.actor =
      home->system().spawn<callback_actor>(home->weak_from_this(), key, result.queue, *what);
  what.reset(); // now only the queue owns it
  result.queue->on_close(
      [actor = caf::weak_actor_ptr{actor_cast<caf::strong_actor_ptr>(result.actor).get()},
       name = home->name(), node = home->node_name()](const std::string& thrown) {
        if (!thrown.empty())
          notify({notice_level::error, "callback_failed", errc::none, node, name,
                  "a callback threw an exception, so its subscription has ended: " + thrown});
        if (const auto strong = actor.lock())
          caf::anon_send_exit(caf::actor_cast<caf::actor>(strong), caf::exit_reason::user_shutdown);
      });
  if (!home->workers().add(key, result)) result.queue->close(); // the tracker has ended meanwhile
  return result;
}

void finish_callbacks(const caf::actor& x) {
  run_in<callback_actor>(x, [](callback_actor& self) { self.finish(); });
}

} // namespace rollcall::actors

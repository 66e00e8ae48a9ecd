#include "actors/callbacks/async_calls.hpp"

#include "actors/callbacks/callbacks.hpp"
#include "actors/callbacks/notices.hpp"
#include "cluster/runtime/simulator.hpp"
#include "cluster/runtime/user_code.hpp"

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

namespace rollcall::actors {

async_calls::async_calls(std::string node, std::string tracker)
    : node_(std::move(node)), tracker_(std::move(tracker)) {}

expected<async_calls::completion> async_calls::begin(bool has_callback) {
  const std::lock_guard guard{mutex_};
  if (in_flight_ >= max_in_flight)
    return make_error(errc::limit_reached, std::to_string(max_in_flight)
                                               + " asynchronous calls are in flight: wait for "
                                                 "some results before you start more");
  if (has_callback && !queue_) queue_ = callback_queue::make(nullptr);
  if (has_callback && !queue_) return make_error(errc::limit_reached, no_callback_thread);
  ++in_flight_;
  return completion{[self = shared_from_this(),
                     queue = has_callback ? queue_ : nullptr](std::function<void()> deliver) {
    if (!queue) return self->complete(std::move(deliver));
    queue->push([self, deliver = std::move(deliver)]() mutable {
      self->complete(std::exchange(deliver, nullptr));
    });
  }};
}

void async_calls::complete(std::function<void()> deliver) {
  if (const auto thrown = call_user_code(deliver))
    notify({notice_level::error, "callback_failed", errc::none, node_, tracker_,
            "the callback of an asynchronous call threw an exception: " + *thrown});
  deliver = nullptr; // the captures are gone before `stop` returns
  std::unique_lock lock{mutex_};
  if (--in_flight_ != 0) return;
  all_completed_.notify_all();
  const auto token = std::move(token_);
  const auto idle = token ? std::move(queue_) : nullptr;
  lock.unlock();
}

void async_calls::keep_until_completed(std::shared_ptr<void> token) {
  std::shared_ptr<callback_queue> idle; // It is released without the lock, and its thread with it.
  const std::lock_guard guard{mutex_};
  in_flight_ != 0 ? token_.swap(token) : idle.swap(queue_);
}

void async_calls::watch_handler(std::weak_ptr<void> handler_call,
                                std::function<void(caf::error)> fail) {
  using clock = std::chrono::steady_clock;
  // The API promises the error within a second. A handler that does not block takes microseconds.
  constexpr std::chrono::milliseconds longest_handler{900};
  std::unique_lock lock{mutex_};
  try {
    if (watched_.empty()) std::thread{[self = shared_from_this()] { self->watch(); }}.detach();
  } catch (const std::system_error&) {
    lock.unlock();
    return fail(make_error(errc::limit_reached, no_callback_thread));
  }
  watched_.push_back({std::move(handler_call), std::move(fail), clock::now() + longest_handler});
}

void async_calls::watch() {
  constexpr std::chrono::milliseconds interval{10};
  std::this_thread::sleep_for(interval); // Frequent calls then share this thread.
  for (std::unique_lock lock{mutex_}; !watched_.empty(); watched_.pop_front()) {
    auto [call, fail, deadline] = std::move(watched_.front());
    lock.unlock();
    while (!call.expired() && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(interval);
    if (!call.expired())
      fail(make_error(errc::would_deadlock, "the operation cannot run before the handler that "
                                            "started it has returned: pass a callback to async"));
    fail = nullptr;
    lock.lock();
  }
}

bool async_calls::wait_for_all(std::chrono::steady_clock::time_point until) {
  // A callback may begin to wait for this thread at any time, and nothing signals that.
  constexpr std::chrono::milliseconds deadlock_check_interval{10};
  std::unique_lock lock{mutex_};
  while (in_flight_ != 0) {
    if (queue_ && queue_->waits_for_this_thread()) return true;
    const auto now = cluster::steady_time();
    if (now >= until) return false;
    const auto next_check = std::min(until, now + deadlock_check_interval);
    if (auto* const simulation = cluster::simulator::current()) {
      lock.unlock();
      simulation->wait_until([this] { return in_flight_ == 0; }, next_check);
      lock.lock();
    } else {
      all_completed_.wait_until(lock, next_check);
    }
  }
  return true;
}

} // namespace rollcall::actors

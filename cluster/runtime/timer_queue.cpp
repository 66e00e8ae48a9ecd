#include "cluster/runtime/timer_queue.hpp"

#include "cluster/runtime/library_turn.hpp"
#include "cluster/runtime/process_clock.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>

namespace rollcall::cluster {

namespace {

template <class Timers>
timer_queue::clock::time_point first_deadline(const Timers& timers) {
  return timers.empty() ? timer_queue::clock::time_point::max() : timers.begin()->first.first;
}

/// The timer is also destroyed without the lock, because it may hold the last handle of an actor.
template <class Timers>
void fire_first(Timers& timers, std::unique_lock<std::mutex>& lock) {
  {
    const library_turn turn;
    const auto first = timers.extract(timers.begin());
    lock.unlock();
    first.mapped().fire();
  }
  lock.lock();
}

} // namespace

void timer_queue::delayed_message::fire() { compat::anon_send(receiver, std::move(content)); }

caf::mailbox_element_ptr timer_queue::request_timeout::error() const {
  return compat::make_element(nullptr, response,
                              caf::make_message(caf::make_error(caf::sec::request_timeout)));
}

void timer_queue::request_timeout::fire() const {
  if (const held_actor actor{sender.lock()}) actor->get()->enqueue(error(), nullptr);
}

std::function<void()> timer_queue::request_timeout::leave_to_caf(clock::time_point deadline) const {
  const held_actor actor{sender.lock()};
  if (!actor) return [] {};
#if ROLLCALL_CAF_0
  actor->home_system->clock().schedule_message(deadline, actor.get(), error());
  return [] {};
#else
  auto timer = actor->home_system->clock().schedule_message(deadline, sender, error());
  return [timer]() mutable { timer.dispose(); };
#endif
}

template <class Timer>
std::optional<timer_queue::timer_id> timer_queue::add(std::map<timer_id, Timer>& timers,
                                                      clock::duration delay, Timer timer) {
  const auto now = clock::now();
  const auto deadline = now + std::min(delay, clock::time_point::max() - now);
  std::unique_lock lock{mutex_};
  if (is_closed_) return std::nullopt;
  const timer_id id{deadline, ++added_};
  timers.emplace_hint(timers.end(), id, std::move(timer));
  if (deadline < sleeps_until_) {
    sleeps_until_ = deadline;
    lock.unlock();
    changed_.notify_one();
  }
  return id;
}

bool timer_queue::add_message(clock::duration delay, const caf::actor& receiver,
                              const caf::message& content) {
  return add(messages_, delay, {receiver, content}).has_value();
}

bool timer_queue::add_call(clock::duration delay, std::function<void()> call) {
  return add(calls_, delay, {std::move(call)}).has_value();
}

std::optional<timer_queue::timer_id> timer_queue::add_timeout(clock::duration delay,
                                                              caf::weak_actor_ptr sender,
                                                              caf::message_id response) {
  return add(timeouts_, delay, {std::move(sender), response});
}

void timer_queue::cancel_timeout(const timer_id& id) {
  std::unique_lock lock{mutex_};
  timeouts_.erase(id);
  const auto cancel = cancel_in_caf_.extract(id);
  lock.unlock();
  if (cancel) cancel.mapped()();
}

void timer_queue::close() {
  const std::lock_guard guard{mutex_};
  is_closed_ = true;
  changed_.notify_one();
}

/// A message keeps its receiver in memory, and the timer of a lease may be due only in a month.
/// Complexity: O(n), so it is called only when the number of messages has doubled.
void timer_queue::drop_messages_to_exited(std::unique_lock<std::mutex>& lock) {
  {
    const library_turn turn;
    decltype(messages_) dropped;
    for (auto next = messages_.begin(); next != messages_.end();)
      if (const auto one = next++;
          one->second.receiver->getf(caf::abstract_actor::is_terminated_flag))
        dropped.insert(dropped.end(), messages_.extract(one));
    fewest_messages_ = messages_.size();
    lock.unlock();
  }
  lock.lock();
}

void timer_queue::serve() {
  const process_clock::ticker ticks;
  std::unique_lock lock{mutex_};
  while (!is_closed_) {
    process_clock::now();
    const auto now = clock::now();
    fewest_messages_ = std::min(fewest_messages_, messages_.size());
    if (first_deadline(calls_) <= now) {
      fire_first(calls_, lock);
    } else if (first_deadline(messages_) <= now) {
      fire_first(messages_, lock);
    } else if (messages_.size() >= 2 * fewest_messages_ + min_growth) {
      drop_messages_to_exited(lock);
    } else if (first_deadline(timeouts_) <= now) {
      fire_first(timeouts_, lock);
    } else {
      const auto next = std::min({first_deadline(calls_), first_deadline(messages_),
                                  first_deadline(timeouts_), now + running_clock::tick});
      sleeps_until_ = next;
      changed_.wait_until(lock, next);
    }
  }
  const auto dropped = std::pair{std::exchange(calls_, {}), std::exchange(messages_, {})};
  while (!timeouts_.empty()) {
    const library_turn turn;
    const auto first = timeouts_.extract(timeouts_.begin());
    lock.unlock();
    auto cancel = first.mapped().leave_to_caf(first.key().first);
    lock.lock();
    cancel_in_caf_.emplace(first.key(), std::move(cancel));
  }
  lock.unlock();
}

} // namespace rollcall::cluster

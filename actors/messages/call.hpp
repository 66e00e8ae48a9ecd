// Replies to operations, on two ways: to a thread that waits, and to the sender of a message.
//
// Blocking operations use `call_msg` in place of CAF's scoped_actor: it needs no actor for each
// call, no timer for each request, and no copies of the arguments. If no result can come any more
// (the actor died, or ended with the call in its mailbox), the caller returns at once.
#pragma once

#include "actors/messages/pending_reply.hpp"
#include "actors/messages/shard_timers.hpp"
#include "actors/messages/start_gate.hpp"
#include "actors/messages/work_kind.hpp"
#include "cluster/caf/messages.hpp"
#include "rollcall/error.hpp"
#include "rollcall/messages.hpp"
#include "rollcall/options.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "cluster/runtime/simulator.hpp"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>

namespace rollcall::actors {

/// Takes the reply to an operation, now or later.
template <class T>
using reply_to = std::function<void(expected<T>)>;

/// The caller may be gone, and then the replying thread drops the handles in the reply.
template <class T>
void hold_handles([[maybe_unused]] const expected<T>& reply) {
  if constexpr (std::is_same_v<T, resolve_reply>)
    if (reply)
      for (const auto& one : reply->actors) cluster::library_turn::hold(one.handle);
}

// -- a thread that waits ---------------------------------------------------------------

/// Calls `run` inside the receiving actor: see `run_in`.
struct call_msg {
  std::function<void()> run;
  work_kind kind = work_kind::query;
};

/// Longer timeouts are cut to this one, so that they cannot overflow a clock.
inline constexpr millis forever = std::chrono::hours{24 * 365 * 30};

/// Returns the time that is so far from now. A very long timeout must not overflow the clock.
inline std::chrono::steady_clock::time_point deadline_after(millis timeout) {
  if (cluster::simulator::current() != nullptr)
    timeout = std::min<millis>(timeout, cluster::simulator::longest_wait);
  return cluster::steady_time() + std::clamp(timeout, millis{0}, forever);
}

/// The part of a `call_result` that does not depend on the type of the result.
class call_progress {
public:
  /// The actor begins the call. Returns false if the caller has given up: then the call must not
  /// take place.
  bool begins();
  /// The call has returned. The result may come later.
  void ends();
  bool has_result();

private:
  template <class T>
  friend class call_result;

  /// Returns true once the result is set.
  bool wait(std::chrono::steady_clock::time_point deadline);

  std::mutex mutex_;
  std::condition_variable ready_;
  bool is_set_ = false;
  bool running_ = false;
  bool given_up_ = false;
};

/// A result that a thread waits for; shared with the actor that sets it. The first value
/// that is set counts.
///
/// `noinline` keeps the compiler from optimizing a copy for each message.
template <class T>
class call_result : public call_progress {
public:
  call_result() = default;
  /// For a caller that does not wait: `done` gets the result, in the thread that sets it.
  explicit call_result(reply_to<T> done) : done_(std::move(done)), is_awaited_(false) {}
  bool is_awaited() const noexcept { return is_awaited_; }

  [[gnu::noinline]] void set(expected<T>&& x) {
    hold_handles(x);
    std::unique_lock lock{mutex_};
    if (std::exchange(is_set_, true)) return;
    const auto done = std::exchange(done_, nullptr);
    if (done) {
      lock.unlock();
      return done(std::move(x));
    }
    value_.emplace(std::move(x));
    lock.unlock();
    ready_.notify_one();
  }
  [[gnu::noinline]] void fail(const caf::error& why) { set(why); }

  /// A call that runs at the deadline gets some more time: otherwise the caller would hear
  /// `timed_out` of something that is done a moment later.
  ///
  /// Requires a result without `done`.
  expected<T> wait_until(std::chrono::steady_clock::time_point deadline) {
    if (!wait(deadline)) return make_error(errc::timed_out);
    return std::move(*value_);
  }

private:
  std::optional<expected<T>> value_;
  reply_to<T> done_;
  const bool is_awaited_ = true;
};

/// The receiver of a pending reply that sets the result of a call.
template <class T>
struct to_result {
  std::shared_ptr<call_result<T>> result;
  errc if_dropped;

  void deliver(expected<T>&& x) const { result->set(std::move(x)); }
  /// An idle query sets the result by itself, and should not pay for an unused error.
  void fail() const {
    if (!result->has_result()) result->fail(make_error(if_dropped));
  }
};

// -- calls of an actor -----------------------------------------------------------------

void post(const caf::actor&, std::function<void()>, work_kind = work_kind::query);

/// Calls `f(Actor&)` inside that actor, unless it has exited. `Actor` is the class of the actor, or
/// has a function `of` that finds it in the actor.
template <class Actor, class Handle, class F>
void run_in(const Handle& to, F f, work_kind kind = work_kind::query) {
  const auto receiver = caf::actor_cast<caf::actor>(to);
  if (!receiver) return;
  auto& actor = *caf::actor_cast<caf::abstract_actor*>(receiver);
  Actor* self = nullptr;
  if constexpr (requires { Actor::of(actor); })
    self = &Actor::of(actor);
  else
    self = &dynamic_cast<Actor&>(actor);
  post(
      receiver, [self, f = std::move(f)] { f(*self); }, kind);
}

/// Returns a pointer to `object` with a count of its own, which `users` observes. It shows whether
/// the program still holds the object, while rollcall's actors hold it by other pointers.
template <class T>
std::shared_ptr<T> share_with_users(std::shared_ptr<T> object, std::weak_ptr<T>& users) {
  if (auto shared = users.lock()) return shared;
  auto* const raw = object.get();
  std::shared_ptr<T> result{std::make_shared<std::shared_ptr<T>>(std::move(object)), raw};
  users = result;
  return result;
}

expected<void> wait_for_gate(start_gate&, std::chrono::steady_clock::time_point deadline);

// -- the sender of a message -----------------------------------------------------------

/// The receiver of a pending reply to the message that `self` is handling. `if_dropped` is a
/// function that returns an `errc`.
template <class T, class Reason>
class to_promise {
public:
  to_promise(caf::local_actor& self, Reason if_dropped)
      : sender_(self.current_sender()),
        promise_(compat::make_promise<T>(&self)),
        if_dropped_(std::move(if_dropped)) {}

  void deliver(expected<T>&& x) {
    hold_handles(x);
    if (!x)
      promise_.deliver(caf::error{std::move(x.error())});
    else if constexpr (std::is_void_v<T>)
      compat::deliver_done(promise_);
    else
      promise_.deliver(std::move(*x));
  }
  void fail() { promise_.deliver(make_error(if_dropped_())); }

private:
  /// It outlives the promise. It is also set first, since a promise of CAF 0.17 takes the sender
  /// out of the message.
  cluster::held_actor sender_;
  decltype(compat::make_promise<T>(std::declval<caf::local_actor*>())) promise_;
  Reason if_dropped_;
};

/// The result of the handler of a message.
template <class T>
caf::result<T> result_of(expected<T> x) {
  if (!x) return caf::error{std::move(x.error())};
  if constexpr (std::is_void_v<T>)
    return {};
  else
    return std::move(*x);
}

template <class Inspector, class T>
requires compat::is_local_message<T>::value auto inspect(Inspector& f, T&) {
  return compat::refuse_travel(f);
}

// -- all messages of shards and supervisors ----------------------------------------------
//
// Those that are not in rollcall/messages.hpp cannot leave the process.

using inner_shard =
    compat::extended<tracker_actor, caf::result<void>(call_msg), caf::result<void>(timer_msg),
                     caf::result<cluster::resolved>(cluster::find_actors)>;

/// The number by which another node asks a shard for the reader of its tracker. No actor has it.
inline constexpr cluster::actor_number reader_number{};

} // namespace rollcall::actors

ROLLCALL_LOCAL_MESSAGE(rollcall::actors::call_msg)

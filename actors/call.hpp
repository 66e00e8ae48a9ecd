// Replies to operations, on two ways: to a thread that waits, and to the sender of a message.
//
// Blocking operations use `call_msg` in place of CAF's scoped_actor: it needs no actor for each
// call, no timer for each request, and no copies of the arguments. If no result can come any more
// (the actor died, or ended with the call in its mailbox), the caller returns at once.
#pragma once

#include "runtime/gathering.hpp"
#include "cluster/caf/messages.hpp"
#include "rollcall/error.hpp"
#include "rollcall/messages.hpp"
#include "rollcall/options.hpp"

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

using cluster::gathering;

/// Takes the reply to an operation, now or later.
template <class T>
using reply_to = std::function<void(expected<T>)>;

// -- a thread that waits ---------------------------------------------------------------

/// Calls `run` inside the receiving actor, with a pointer to it.
struct call_msg {
  std::function<void(void*)> run;
};

/// A result that a thread waits for; shared with the actor that sets it. The first value
/// that is set counts.
template <class T>
class call_result {
public:
  /// The actor begins the call. Returns false if the caller has given up: then the call must not
  /// take place.
  bool begins() {
    const std::lock_guard guard{mutex_};
    running_ = !given_up_;
    return running_;
  }
  /// The call has returned. The result may come later.
  void ends() {
    const std::lock_guard guard{mutex_};
    running_ = false;
  }

  void set(expected<T> x) {
    {
      const std::lock_guard guard{mutex_};
      if (value_) return;
      value_.emplace(std::move(x));
    }
    ready_.notify_one();
  }

  /// `ended` returns none while a result can still come; it is polled. Polling is necessary
  /// because CAF may destroy messages of an ended actor only with its last handle.
  ///
  /// A call that runs at the deadline gets some more time: otherwise the caller would hear
  /// `timed_out` of something that is done a moment later.
  template <class Ended>
  expected<T> wait_until(std::chrono::steady_clock::time_point deadline, Ended ended) {
    using namespace std::chrono_literals;
    std::unique_lock lock{mutex_};
    for (;;) {
      const auto now = std::chrono::steady_clock::now();
      const auto last = running_ ? deadline + 1s : deadline;
      if (ready_.wait_until(lock, std::min(last, now + 20ms),
                            [this] { return value_.has_value(); }))
        return std::move(*value_);
      if (const errc e = ended(); e != errc::none) return make_error(e);
      if (now < last) continue;
      given_up_ = true;
      return make_error(errc::timed_out);
    }
  }
  expected<T> wait_until(std::chrono::steady_clock::time_point deadline) {
    return wait_until(deadline, [] { return errc::none; });
  }

private:
  std::mutex mutex_;
  std::condition_variable ready_;
  std::optional<expected<T>> value_;
  bool running_ = false;
  bool given_up_ = false;
};

/// Sets the result of a call. Copies share the state; if the last copy is destroyed and no
/// result was set, the result is `broken`.
template <class T>
class ticket {
public:
  ticket(std::shared_ptr<call_result<T>> to, errc broken)
      : state_(std::make_shared<state>(std::move(to), broken)) {}
  void operator()(expected<T> x) const { state_->to->set(std::move(x)); }

private:
  struct state {
    state(std::shared_ptr<call_result<T>> x, errc y) : to(std::move(x)), broken(y) {}
    ~state() { to->set(make_error(broken)); }
    state(const state&) = delete;
    state& operator=(const state&) = delete;
    std::shared_ptr<call_result<T>> to;
    errc broken;
  };
  std::shared_ptr<state> state_;
};

// -- the sender of a message -----------------------------------------------------------

/// Gives the reply to the sender. If it is destroyed before, the sender gets the error that
/// `broken` returns: CAF 0.17 sends none when a promise is destroyed.
template <class T, class Promise, class Broken>
reply_to<T> deliver_to(Promise promise, Broken broken) {
  struct state {
    state(Promise x, Broken y) : to(std::move(x)), broken(std::move(y)) {}
    ~state() {
      if (!given) to.deliver(make_error(broken()));
    }
    state(const state&) = delete;
    state& operator=(const state&) = delete;
    Promise to;
    Broken broken;
    bool given = false;
  };
  return [all = std::make_shared<state>(std::move(promise), std::move(broken))](expected<T> x) {
    if (std::exchange(all->given, true)) return;
    if (!x)
      all->to.deliver(caf::error{std::move(x.error())});
    else if constexpr (std::is_void_v<T>)
      compat::deliver_done(all->to);
    else
      all->to.deliver(std::move(*x));
  };
}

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

enum class timer : std::uint8_t {
  tick,
  flush,
  proceed,
  idle,
  ended,
  copies,
  held,
  leases,
  answers
};

/// A timer that a shard set for itself. Messages of old generations are ignored.
struct timer_msg {
  timer what = timer::tick;
  std::uint64_t generation = 0;
};

/// Shards and supervisors have a function `handle` for each message of it.
using shard_interface = compat::interface_of<shard_actor>;

using inner_shard =
    compat::extended<shard_actor, caf::result<void>(call_msg), caf::result<void>(timer_msg),
                     caf::result<void>(cluster::frame_received),
                     caf::result<void>(cluster::link_changed),
                     caf::result<cluster::resolved>(cluster::find_actors),
                     caf::result<void>(cluster::message_for_topic)>;

using inner_supervisor = compat::extended<shard_actor, caf::result<void>(call_msg)>;

} // namespace rollcall::actors

ROLLCALL_LOCAL_MESSAGE(rollcall::actors::call_msg)
ROLLCALL_LOCAL_MESSAGE(rollcall::actors::timer_msg)

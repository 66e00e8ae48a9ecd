// The timers of rollcall's actors, and the timeouts of `send_request`.
//
// The clock of CAF 1.1 visits all pending timers whenever one is added, and blocks those who add
// the next ones. A burst of requests would take quadratic time there, and an application's timers
// would delay our keepalives.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

namespace rollcall::cluster {

/// Thread-safety: any thread.
class timer_queue {
public:
  using clock = std::chrono::steady_clock;
  /// The deadline, and a number that keeps equal deadlines in order.
  using timer_id = std::pair<clock::time_point, std::uint64_t>;

  void close();
  /// Fires the timers until the queue is closed. It then drops the remaining calls and messages,
  /// and leaves the timeouts to CAF's clock. Meanwhile, it is a ticker of the `process_clock`.
  void serve();

  /// Returns false if the queue is closed.
  bool add_message(clock::duration delay, const caf::actor& receiver, const caf::message&);
  /// The same for a function, which must not block. It precedes all messages that are due.
  bool add_call(clock::duration delay, std::function<void()>);
  /// Responds to the request with `request_timeout`. Returns nothing if the queue is closed.
  std::optional<timer_id> add_timeout(clock::duration delay, caf::weak_actor_ptr sender,
                                      caf::message_id response);
  void cancel_timeout(const timer_id&);

private:
  struct delayed_message {
    caf::actor receiver;
    caf::message content;
    void fire();
  };
  struct delayed_call {
    std::function<void()> fire;
  };
  struct request_timeout {
    caf::weak_actor_ptr sender;
    caf::message_id response;
    caf::mailbox_element_ptr error() const;
    void fire() const;
    /// Returns a function that cancels it there.
    std::function<void()> leave_to_caf(clock::time_point deadline) const;
  };

  template <class Timer>
  std::optional<timer_id> add(std::map<timer_id, Timer>&, clock::duration delay, Timer);

  void drop_messages_to_exited(std::unique_lock<std::mutex>&);

  /// The smallest growth of `messages_` that is worth a search. An exited shard takes about 9 KB.
  static constexpr std::size_t min_growth = 16;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<timer_id, delayed_call> calls_;
  std::map<timer_id, delayed_message> messages_;
  std::map<timer_id, request_timeout> timeouts_; ///< However many are due, messages go first.
  std::map<timer_id, std::function<void()>> cancel_in_caf_;
  std::uint64_t added_ = 0;
  std::size_t fewest_messages_ = 0; ///< Since the last search for exited receivers.
  clock::time_point sleeps_until_;
  bool is_closed_ = false;
};

} // namespace rollcall::cluster

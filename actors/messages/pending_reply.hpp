// A reply that somebody waits for. It is given once, or it fails when it is dropped.
//
// An actor may exit with requests in its mailbox, in its tables or on its stack, and CAF 0.17 sends
// no error for a promise that is destroyed. A `Receiver` says how to reach whoever waits:
//
//     void deliver(Reply); // passes the reply on
//     void fail();         // says that no reply will come
//
// Invariant: exactly one of the two is called, once. Thread-safety: any threads may reply at once.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

namespace rollcall::actors {

/// It contains its receiver, and allocates nothing.
template <class Receiver>
class pending_reply {
public:
  explicit pending_reply(Receiver to) : to_(std::move(to)) {}
  pending_reply(pending_reply&& other) noexcept
      : to_(std::move(other.to_)), is_open_(other.is_open_.load(std::memory_order_relaxed)) {
    other.is_open_.store(false, std::memory_order_relaxed);
  }
  ~pending_reply() { // NOLINT(bugprone-exception-escape): only std::bad_alloc
    if (is_open_.load(std::memory_order_relaxed)) to_.fail();
  }

  /// Only the first reply counts.
  template <class... Reply>
  void operator()(Reply&&... reply) {
    if (is_open_.exchange(false)) to_.deliver(std::forward<Reply>(reply)...);
  }
  const Receiver& receiver() const noexcept { return to_; }

private:
  Receiver to_;
  std::atomic<bool> is_open_ = true;
};

/// A pending reply for a `std::function` or a message, which must be copyable. It is dropped with
/// its last copy.
template <class Receiver>
class shared_reply {
public:
  /// `noinline` keeps the compiler from optimizing a copy for each message.
  [[gnu::noinline]] explicit shared_reply(Receiver to)
      : reply_(std::make_shared<pending_reply<Receiver>>(std::move(to))) {}

  template <class... Reply>
  void operator()(Reply&&... reply) const {
    (*reply_)(std::forward<Reply>(reply)...);
  }
  const Receiver& receiver() const noexcept { return reply_->receiver(); }

private:
  std::shared_ptr<pending_reply<Receiver>> reply_;
};

} // namespace rollcall::actors

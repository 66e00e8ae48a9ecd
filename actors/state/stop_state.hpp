// How far the stop of a tracker has come. Any thread may use it.
#pragma once

#include "rollcall/error.hpp"

#include <atomic>
#include <cstddef>

namespace rollcall::actors {

class stop_state {
public:
  /// Returns none while the tracker runs; else the error for new requests.
  errc ended() const noexcept { return ended_.load(std::memory_order_acquire); }
  /// Returns none until the last shard has ended, then `ended()`. No reply comes after that.
  errc closed() const noexcept {
    return closed_.load(std::memory_order_acquire) && !has_shards() ? ended() : errc::none;
  }
  /// Returns false if the tracker was ended before.
  bool end(errc why) noexcept {
    auto running = errc::none;
    return ended_.compare_exchange_strong(running, why, std::memory_order_acq_rel);
  }
  void close() noexcept { closed_.store(true, std::memory_order_release); }
  /// After `end`: the requests that wait in the mailboxes of the shards fail, too.
  void reject_queued() noexcept { rejects_queued_ = true; }
  bool rejects_queued() const noexcept { return rejects_queued_; }

  /// A call whose shard has ended has no result, which is `timed_out`. If the whole tracker has
  /// ended, the call did not take place: returns the reason of that end instead.
  template <class T>
  expected<T> explain(expected<T> x) const {
    if (x || code_of(x.error()) != errc::timed_out || ended() == errc::none) return x;
    return make_error(ended());
  }

  /// Count the shards whose handler may run; `closed` waits for them.
  void shard_begins() noexcept { ++shards_; }
  void shard_ends() noexcept { --shards_; }
  bool has_shards() const noexcept { return shards_ != 0; }

private:
  std::atomic<errc> ended_{errc::none};
  std::atomic<bool> rejects_queued_{false};
  std::atomic<bool> closed_{false};
  std::atomic<std::size_t> shards_{0};
};

} // namespace rollcall::actors

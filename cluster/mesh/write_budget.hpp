// Decides which messages of the application may enter the write queue of a link.
//
// One sender may have `max_write_queue` bytes there, and all senders together half as much again.
// So a sender that has used up its share leaves room for the others.
//
// Complexity: O(1) for each message, amortized. Pure. Thread-safety: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>

namespace rollcall::cluster {

class write_budget {
public:
  explicit write_budget(std::size_t max_write_queue) : limit_(max_write_queue) {}

  /// Counts the message, or returns false. One message alone may exceed the limit.
  bool take(std::uint64_t sender, std::size_t bytes) {
    const auto own = by_sender_.find(sender);
    if (own != by_sender_.end() && own->second + bytes > limit_) return false;
    if (total_ != 0 && total_ + bytes > limit_ + limit_ / 2) return false;
    if (runs_.empty() || runs_.back().sender != sender) runs_.push_back({sender, 0});
    runs_.back().bytes += bytes;
    by_sender_[sender] += bytes;
    total_ += bytes;
    return true;
  }

  /// Releases the oldest bytes, as far as they cannot be in a queue of this length any more.
  void set_queue_length(std::size_t length) {
    while (total_ > length) {
      auto& oldest = runs_.front();
      const auto sent = std::min(oldest.bytes, total_ - length);
      total_ -= sent;
      if ((by_sender_[oldest.sender] -= sent) == 0) by_sender_.erase(oldest.sender);
      if ((oldest.bytes -= sent) == 0) runs_.pop_front();
    }
  }

  std::size_t total() const noexcept { return total_; }

private:
  struct run {
    std::uint64_t sender;
    std::size_t bytes;
  };

  std::size_t limit_;
  std::size_t total_ = 0;
  std::deque<run> runs_; ///< Consecutive messages of one sender, oldest first.
  std::unordered_map<std::uint64_t, std::size_t> by_sender_;
};

} // namespace rollcall::cluster

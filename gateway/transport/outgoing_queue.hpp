// The messages that wait for one client, first in, first out.
#pragma once

#include "base/free_memory.hpp"
#include "gateway/transport/transport.hpp"

#include <cstddef>
#include <utility>
#include <vector>

namespace rollcall::gateway {

/// Takes no memory while it is empty, as it is for nearly all connections, and otherwise room in
/// proportion to the messages that wait now. Complexity: amortized O(1).
class outgoing_queue {
public:
  bool empty() const noexcept { return next_ == all_.size(); }
  std::size_t size() const noexcept { return all_.size() - next_; }
  std::size_t capacity() const noexcept { return all_.capacity(); }
  const outgoing& operator[](std::size_t i) const noexcept { return all_[next_ + i]; }

  void push(outgoing x) { all_.push_back(std::move(x)); }

  /// Requires that the queue is not empty.
  outgoing pop() {
    auto x = std::move(all_[next_++]);
    if (next_ == all_.size())
      clear();
    else if (next_ >= some && next_ * 2 >= all_.size()) // a client may never catch up entirely
      drop_sent();
    return x;
  }

  void clear() noexcept {
    free_elements(all_);
    next_ = 0;
  }

private:
  static constexpr std::size_t some = 16;

  void drop_sent() {
    all_.erase(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(next_));
    next_ = 0;
  }

  std::vector<outgoing> all_; ///< [0, next_) is sent
  std::size_t next_ = 0;
};

} // namespace rollcall::gateway

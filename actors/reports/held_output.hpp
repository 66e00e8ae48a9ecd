// The queue of the replies and messages that a shard has made, and has not sent yet.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace rollcall::actors {

class held_output {
public:
  using action = std::function<void()>;
  /// It is valid until `send_all`.
  using position = std::size_t;

  /// That many messages, or presences in lists, take about 15 MB.
  static constexpr std::size_t max_weight = 65'536;

  bool empty() const noexcept { return queue_.empty(); }
  bool is_full() const noexcept { return weight_ >= max_weight; }

  /// `entries` is the length of the list that the output contains, if any.
  position add(action send, std::size_t entries = 0) {
    weight_ += 1 + entries;
    queue_.push_back(std::move(send));
    return queue_.size() - 1;
  }
  void send_early(position which) { std::exchange(queue_[which], nullptr)(); }
  void send_all() {
    weight_ = 0;
    for (auto& send : std::exchange(queue_, {}))
      if (send) std::exchange(send, nullptr)();
  }

private:
  std::vector<action> queue_; ///< An element is null if it was sent early.
  std::size_t weight_ = 0;
};

} // namespace rollcall::actors

// The queue of the bridge's thread: changes of the rollcall tracker, and new connections, from
// other threads. A descriptor wakes the thread.
#pragma once

#include "rollcall/presence.hpp"

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::phoenix {

struct dialed {
  std::string node;
  int fd = -1;
  std::string why;
  bool by_probe = false;
};
struct shard_state {
  std::uint64_t subscription = 0;
  std::uint32_t shard = 0;
  std::vector<presence> all;
};
struct shard_diff {
  std::uint64_t subscription = 0;
  std::uint32_t shard = 0;
  diff changes;
};
using inbox_item = std::variant<dialed, shard_state, shard_diff>;

class inbox {
public:
  inbox();
  ~inbox();
  inbox(const inbox&) = delete;
  inbox& operator=(const inbox&) = delete;

  int fd() const noexcept { return fd_; }
  void put(inbox_item);
  /// The same, but blocks while the queue is full. A subscription that is blocked is slow.
  void put_or_wait(inbox_item);
  /// Returns some of the items. If there are more, the descriptor is ready again.
  std::deque<inbox_item> take();
  /// Makes the descriptor ready.
  void wake();

private:
  int fd_;
  mutable std::mutex mutex_;
  std::condition_variable room_;
  std::deque<inbox_item> items_;
};

} // namespace rollcall::phoenix

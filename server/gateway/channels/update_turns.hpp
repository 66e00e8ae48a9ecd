// Shares a client's rate of updates among its channels. Over the rate, they take turns.
//
// Pure.
#pragma once

#include "gateway/basics/token_bucket.hpp"

#include <deque>
#include <string>

namespace rollcall::gateway {

class update_turns {
public:
  explicit update_turns(double rate) : rate_(rate) {}

  /// Returns true if an update may pass at once. It never overtakes one that waits.
  bool try_pass(instant now) { return topics_.empty() && rate_.take(now); }
  void wait(const std::string& topic) { topics_.push_back(topic); }
  instant wake_time() const { return topics_.empty() ? instant::max() : rate_.next(); }
  /// Returns the result of `find` for the topic whose turn it is, or null. `find` returns null for
  /// a topic that no longer waits, which does not count against the rate.
  template <class Find>
  auto take_due(instant now, Find find) -> decltype(find(std::string{})) {
    while (!topics_.empty()) {
      auto* const found = find(topics_.front());
      if (found != nullptr && !rate_.take(now)) break;
      topics_.pop_front();
      if (found != nullptr) return found;
    }
    return nullptr;
  }
  void add_time(instant::duration time) noexcept { rate_.add_time(time); }
  void clear() noexcept { topics_.clear(); }

private:
  token_bucket rate_;
  std::deque<std::string> topics_;
};

} // namespace rollcall::gateway

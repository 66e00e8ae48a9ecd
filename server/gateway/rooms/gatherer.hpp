// Collects the changes of a topic since the last message to its listeners.
//
// Pure. A presence that joined and left in between is omitted; of a chain of updates only the
// first and the last meta remain. So a message is never larger than the old and the new
// content of the topic.
#pragma once

#include "rollcall/gateway_options.hpp"
#include "rollcall/presence.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace rollcall::gateway {

class gatherer {
public:
  struct changes {
    std::vector<presence> joins, leaves; ///< in order of key, then ref
  };

  void add(const topic_diff& x) { add_all(x.joins, x.leaves); }
  void add(const changes& x) { add_all(x.joins, x.leaves); }
  bool empty() const noexcept { return joins_.empty() && leaves_.empty(); }
  std::size_t size() const noexcept { return joins_.size() + leaves_.size(); }
  void clear() noexcept;
  changes take();

private:
  template <class Joins, class Leaves>
  void add_all(const Joins&, const Leaves&);

  std::map<ref, presence> joins_, leaves_;
};

/// Returns the time between two messages to the listeners of a topic. The size of a burst is
/// proportional to members × listeners, so the window grows with it, too.
std::chrono::milliseconds window_of(std::size_t members, std::size_t listeners,
                                    const window_limits& = {}) noexcept;

/// Returns when to send a change that came at `now`, if the last message was sent at `last`: a
/// window after that, but at least `settle` after the change.
std::chrono::steady_clock::time_point flush_time(std::chrono::steady_clock::time_point now,
                                                 std::chrono::steady_clock::time_point last,
                                                 std::chrono::milliseconds window,
                                                 std::chrono::milliseconds settle) noexcept;

} // namespace rollcall::gateway

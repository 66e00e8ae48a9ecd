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
#include <set>
#include <vector>

namespace rollcall::gateway {

/// The presences that some listener may have got in a state.
///
/// A state is read from the table, and may be ahead of the changes, which come by messages: it has
/// presences whose joins are still on their way. If one of them leaves before its join was sent, the
/// two must not cancel each other out, since that listener would show it for ever.
class told_states {
public:
  void add(const ref&);
  bool may_have(const ref&) const;

private:
  std::map<incarnation, std::uint64_t> newest_; ///< clocks: later refs of a replica are greater
};

class gatherer {
public:
  struct changes {
    std::vector<presence> joins, leaves; ///< in order of key, then ref
  };

  void add(const topic_diff& x, const told_states& told = {}) { add_all(x.joins, x.leaves, told); }
  void add(const changes& x, const told_states& told = {}) { add_all(x.joins, x.leaves, told); }
  bool empty() const noexcept { return joins_.empty() && leaves_.empty(); }
  std::size_t size() const noexcept { return joins_.size() + leaves_.size(); }
  void clear() noexcept;
  changes take();
  /// Calls `f` with the key of each presence that is new, not updated.
  template <class F>
  void each_new_key(F f) const {
    for (const auto& [name, p] : joins_)
      if (!p.prev_ref) f(p.key);
  }

private:
  template <class Joins, class Leaves>
  void add_all(const Joins&, const Leaves&, const told_states&);

  std::map<ref, presence> joins_, leaves_;
  std::set<ref> unsent_; ///< of the leaves, those whose joins were not sent: listeners may lack them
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

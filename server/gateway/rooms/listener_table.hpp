// The listeners of one room, in an array that is fast to walk. A removal changes their order.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/rooms/catch_up.hpp"
#include "gateway/rooms/recipient.hpp"

#include <cstdint>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::gateway {

struct room_listener {
  /// The listener has yet to be told of these events.
  struct losses {
    std::uint64_t count = 0;
    bool gap = false; ///< It may also have missed an unknown number.
  };

  recipient* who;
  std::string head; ///< Each frame for its channel starts with this: `[JOIN_REF,null,`

  // -- for `list_sender`
  catch_up progress;
  std::uint64_t profile_revision = 0; ///< It has got the profiles up to this revision.
  bool realtime = false;              ///< It speaks the dialect of realtime-js.
  bool got_diff = false;              ///< A diff may still be unread when the client joins again.

  // -- for `event_fanout`
  instant since{};
  losses missed{};
};

class listener_table {
public:
  /// Requires that the client is not in the table.
  void add(room_listener x) {
    positions_.emplace(x.who->id(), all_.size());
    sessions_.push_back(x.who);
    all_.push_back(std::move(x));
  }
  /// Requires an element of this table.
  void remove(room_listener& x) {
    const auto position = positions_.extract(x.who->id()).mapped();
    if (position + 1 != all_.size()) {
      x = std::move(all_.back());
      sessions_[position] = x.who;
      positions_.at(x.who->id()) = position;
    }
    all_.pop_back();
    sessions_.pop_back();
  }
  room_listener* find(const recipient& who) {
    const auto found = positions_.find(who.id());
    return found == positions_.end() ? nullptr : &all_[found->second];
  }

  std::size_t size() const noexcept { return all_.size(); }
  room_listener& operator[](std::size_t position) noexcept { return all_[position]; }
  auto begin() noexcept { return all_.begin(); }
  auto end() noexcept { return all_.end(); }
  /// Returns the clients in the same order. Events use this, which saves a cache miss for each.
  const std::vector<recipient*>& sessions() const noexcept { return sessions_; }
  /// Loads into the cache what a loop over the listeners will soon need.
  void prefetch_after(std::size_t position) const noexcept {
    constexpr std::size_t lookahead = 4;
    const auto near = position + lookahead, far = near + lookahead;
    if (far < sessions_.size()) __builtin_prefetch(sessions_[far]);
    if (near < sessions_.size()) sessions_[near]->prefetch_transport();
  }

private:
  std::vector<room_listener> all_;
  std::vector<recipient*> sessions_;
  std::unordered_map<std::uint64_t, std::size_t> positions_; ///< by the id of the session
};

} // namespace rollcall::gateway

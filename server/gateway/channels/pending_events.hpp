// The events of a client that wait for the application. Those of one topic are concluded in order.
//
// An event has all that it needs to be delivered, so it outlasts its channel and its connection.
//
// Pure.
#pragma once

#include "gateway/channels/actions.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::gateway {

class pending_events {
public:
  static constexpr std::size_t max_per_topic = 64;

  struct event {
    std::uint64_t number = 0;
    std::string join_ref, ref;          ///< JSON text
    std::optional<broadcast> if_passed; ///< nothing: the client lacks the permission
    std::optional<answer::outcome> answered{};
  };

  bool empty() const noexcept { return topics_.empty(); }
  bool is_full(const std::string& topic) const;
  void add(const std::string& topic, event);
  /// Returns the broadcasts and replies of the events that no longer wait.
  actions answered(std::uint64_t number, const answer::outcome&);

private:
  using topic_map = std::map<std::string, std::vector<event>>;

  topic_map topics_;
  std::map<std::uint64_t, topic_map::iterator> unanswered_; ///< by number
};

} // namespace rollcall::gateway

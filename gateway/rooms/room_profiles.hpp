// The profiles, such as names and avatars, that the application has supplied for a room's members.
#pragma once

#include "gateway/basics/timers.hpp"
#include "gateway/rooms/gatherer.hpp"

#include <optional>

namespace rollcall::gateway {

struct room_profiles {
  explicit room_profiles(timer_queue& timers) : late_timer(timers) {}

  profiles known;        ///< of the keys that are present
  bool complete = false; ///< the application was asked for all members
  instant retry_at{};    ///< after a failure, it is not asked for all members before this time
  bool fetching = false; ///< a request is in flight
  std::optional<gatherer::changes> held; ///< the changes that wait for that request
  timer late_timer;                      ///< runs until profiles that came late are shown
  instant late_shown_at{};               ///< when that happened last
};

} // namespace rollcall::gateway

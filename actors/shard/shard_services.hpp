// What the parts of a shard may use of it. The references are valid until the shard exits.
#pragma once

#include "actors/messages/open_requests.hpp"
#include "actors/shard/shard_memory.hpp"
#include "actors/state/tracker_state.hpp"
#include "actors/subscriptions/follower_batch.hpp"

#include <cstdint>

namespace rollcall::actors {

struct shard_services {
  caf::local_actor& self;
  tracker_state& tracker;
  std::uint32_t number;
  shard_memory& memory;
  open_requests& requests;
  shard_timers& timers;
  follower_batch& followers_batch; ///< Messages to the user's actors go through it.
  const caf::actor& endpoint;      ///< Is null while the node has none.
};

} // namespace rollcall::actors

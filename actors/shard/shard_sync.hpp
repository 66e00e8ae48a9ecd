// What a tracker needs to combine the syncs of its shards.
#pragma once

#include "rollcall/messages.hpp"
#include "rollcall/options.hpp"

#include <chrono>

namespace rollcall::actors {

/// A longer timeout is shortened to this one, so that no deadline overflows.
inline constexpr millis max_sync_timeout = std::chrono::hours{24};

/// Adds the reply of one shard. A peer has timed out if it has timed out in any shard.
void add_sync_reply(sync_reply& sum, const sync_reply& part);

} // namespace rollcall::actors

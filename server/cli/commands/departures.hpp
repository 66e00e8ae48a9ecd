// Why clients of a gateway went away, for the history that `why` prints.
//
// The tracker only knows that the actor of a client has exited. The gateway knows the cause, such
// as a closed connection or an expired token. The most recent causes are kept in memory.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/story.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace rollcall::tool {

/// As many as a shard's journal has entries by default.
inline constexpr std::size_t max_departures = 65'536;

/// Remembers why the presences of that local actor are about to leave.
void record_departure(std::uint64_t actor, std::string_view reason);
/// Returns the recorded cause if the entry is such a leave; otherwise an empty string.
std::string find_departure(const story_entry&);

} // namespace rollcall::tool

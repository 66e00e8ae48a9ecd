// What the gateway asks the library while it starts.
#pragma once

#include <string>

namespace rollcall {
class tracker;
} // namespace rollcall

namespace rollcall::actors {

/// Says which presences of a stopped node the peers list, but cannot send to this node. Returns an
/// empty string, from then on, once those presences have moved or expired. The first call starts
/// the check, so make it when the node is ready.
std::string missing_drained(const tracker&);

} // namespace rollcall::actors

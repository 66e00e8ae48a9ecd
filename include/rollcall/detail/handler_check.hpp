// For the gateway component. It is not part of the API.
#pragma once

#include <caf/fwd.hpp>

namespace rollcall::detail {

/// Returns true if this thread runs a scheduled actor, or a handler of a tracker of that system.
bool runs_a_handler(const caf::actor_system&);

} // namespace rollcall::detail

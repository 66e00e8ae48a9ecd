// Reports the exceptions and the abnormal exits of the application's actors.
#pragma once

#include "sim/cluster/process.hpp"

namespace rollcall::cluster::simulated {

/// Call it before each step of the actor, which may have set another exception handler.
void watch_actor(process& home, caf::scheduled_actor&);

} // namespace rollcall::cluster::simulated

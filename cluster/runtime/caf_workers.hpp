// The settings of CAF's scheduler under `rollcall::config`.
#pragma once

#include "cluster/runtime/caf_system.hpp"

namespace rollcall::cluster {

#if !ROLLCALL_CAF_0
/// Puts those settings into `to`, unless the user has configured the scheduler.
void put_worker_settings(const caf::actor_system_config&, caf::settings& to);
#endif

} // namespace rollcall::cluster

// A run in which a gateway freezes while one of its deadlines for a client is near. The client acts
// in time, but its request must wait in a socket. The run checks G20.
#pragma once

#include "sim/gateway/run.hpp"

#include <cstdint>

namespace rollcall::sim::gateways {

/// Throws a `violation` if the user goes offline.
void play_freeze(std::uint64_t seed, const run_options&);

} // namespace rollcall::sim::gateways

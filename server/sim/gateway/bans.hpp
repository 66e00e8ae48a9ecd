// A run in which the backend bans users and lifts their bans during partitions, deploys and
// crashes, while messages are lost, disks fail and the clocks of the gateways differ. A clock may
// jump ahead or back, and is corrected later. All gateways may restart at once, with or without
// their files. The run checks G21 and G22.
#pragma once

#include "sim/gateway/run.hpp"

#include <cstdint>

namespace rollcall::sim::gateways {

/// Throws a `violation` if a banned user gets in, or another one is kept out.
void play_bans(std::uint64_t seed, const run_options&);

} // namespace rollcall::sim::gateways

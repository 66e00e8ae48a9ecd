// A point in time. The logic never reads a clock: it gets the time from its caller.
#pragma once

#include <chrono>

namespace rollcall::gateway {

using instant = std::chrono::steady_clock::time_point;

} // namespace rollcall::gateway

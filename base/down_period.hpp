// How `down_period` and `link_grace` depend on each other. options.cpp implements it.
#pragma once

#include "rollcall/options.hpp"

#include <string>

namespace rollcall {

/// Returns `down_period` without the time that its default adds for `link_grace`. Heartbeats follow
/// this value, and nodes compare it, so that peers need not have the same `link_grace`.
millis shortest_down_period(const tracker_options&) noexcept;

/// Returns a warning if the down period cuts a chosen `link_grace` short, or else an empty string.
std::string describe_capped_grace(const tracker_options&);

} // namespace rollcall

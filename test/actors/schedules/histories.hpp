// The step of a schedule that judges what each kind of observer is told (sim/history_judge.hpp).
#pragma once

#include "test/actors/schedules/site.hpp"

namespace schedules {

/// Runs users on a second tracker of each site, and watches them from the first site. Requires a
/// cluster that has settled.
void check_histories(const std::vector<std::unique_ptr<site>>&, std::uint64_t seed);

} // namespace schedules

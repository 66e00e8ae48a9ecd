// Runs in which sessions claim a few keys, and callers send requests to them.
//
// A seed draws the nodes, the skew of their wall clocks, the delay of each link, and the faults:
// partitions, lost links, restarts of shards, crashes and drains. docs/internals/simulation.md
// lists the invariants, S25 to S28.
#pragma once

#include <cstdint>
#include <iosfwd>

namespace rollcall::sim {

/// Throws `violation` if a check fails. Prints the events unless the stream is null.
void run_with_keys(std::uint64_t seed, std::ostream* story = nullptr);

/// Runs the first seeds, which suffice to catch the seeded bugs.
void contested_keys(std::ostream* story = nullptr);

/// A run without users, session times and small limits.
void run_claims_alone(std::uint64_t seed, std::ostream* story = nullptr);

} // namespace rollcall::sim

// Clocks and random numbers, which shells pass to the pure machines.
#pragma once

#include "base/instant.hpp"
#include "rollcall/presence.hpp"

#include <caf/fwd.hpp>

#include <chrono>
#include <cstdint>

namespace rollcall::actors {

/// Returns the time without this process's freezes (base/running_clock.hpp). It is for
/// `gossip::step`, and for every other deadline that judges a peer or a lease.
cluster::instant running_now() noexcept;
/// The same for code that may run outside the actors of that system.
cluster::instant running_now(const caf::actor_system&) noexcept;
/// Returns the length of all freezes of the process that has this system.
cluster::instant frozen_time_of(const caf::actor_system&) noexcept;
/// Converts a recent result of `running_now`, or a deadline, to the steady clock.
cluster::instant to_steady(cluster::instant running) noexcept;
/// The steady clock, for the timeouts of callers, and for what this node owes to others.
cluster::instant steady_now() noexcept;
/// The steady clock with a finer resolution, to measure how long a message takes.
std::chrono::microseconds steady_now_us() noexcept;
/// The wall clock in µs since 1970; 1 if it is set before 1970.
std::uint64_t wall_now_us() noexcept;

/// Returns the incarnation of a life that starts now: the wall clock in µs, and random bits.
/// Within this process each one is greater than the one before, whatever the wall clock
/// does.
incarnation next_incarnation();

/// Returns unpredictable bits from the system's source of randomness.
std::uint64_t random_bits();

/// Returns a number from [0, below); 0 if `below` is 0.
std::uint64_t random_below(std::uint64_t below);

} // namespace rollcall::actors

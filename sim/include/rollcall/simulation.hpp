// The simulation of rollcall, for tests of applications: whole clusters in one thread, on virtual
// time, from a seed. See docs/internals/simulation.md.
//
// Link rollcall::simulation. For tests only: names may change between minor versions.
#pragma once

#include "sim/faults.hpp"
#include "sim/run.hpp"
#include "sim/script.hpp"
#include "sim/shrink.hpp"
#include "sim/world.hpp"

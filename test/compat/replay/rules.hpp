// Compares a replay with its recording by rules 1, 2 and 4. (Every node checks rule 3 and the
// invariants of copies after every operation, whatever was recorded.) All functions return an
// error text, or nothing.
#pragma once

#include "test/compat/replay/cluster.hpp"
#include "test/compat/replay/trace.hpp"

#include <string>

namespace rollcall::replay {

/// Rule 1: after an operation of its own, the clock and the own presences of a replica are as
/// recorded.
std::string check_own(const node&, const recorded_state&);

/// Rule 2: at rest, a replica shows what is held by the owners of the lives that it holds up, and
/// what was recorded if `recorded` is given.
///
/// Exception: a life that has ended may have taken its last changes with it. A copy of it at an
/// earlier clock is not compared here; the invariants are checked for it, too.
std::string check_rest(const cluster&, const node&, const value_set* recorded);

/// Rule 4: the joins and leaves of a merge that concern its sender are as recorded.
std::string check_step(const operation&, const reported&, const replica_id& sender);

} // namespace rollcall::replay

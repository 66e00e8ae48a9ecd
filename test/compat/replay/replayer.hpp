// Replays a recorded run on real stores, and compares it with the recording by the rules in
// test/compat/conformance/README.md.
#pragma once

#include "test/compat/replay/trace.hpp"

#include <cstddef>
#include <string>

namespace rollcall::replay {

/// How to cut messages. The defaults are those of a shard. Small values cut answers into many
/// pieces, and make owners answer without their removal log.
struct settings {
  std::size_t piece = 0;       ///< presences per piece; 0: the default limit
  std::size_t removal_log = 0; ///< leaves remembered; 0: the default limit
};

struct verdict {
  std::string mismatch;       ///< the first broken rule; empty: none
  std::size_t operations = 0; ///< replayed
  std::size_t diffs = 0;      ///< number of merges whose joins and leaves were compared
  bool refused = false;       ///< an operation was refused, as required
  std::string pulled;         ///< why the replicas pulled from each other; empty: they did not
};

verdict replay_trace(const trace&, const settings& = {});

} // namespace rollcall::replay

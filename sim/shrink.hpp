// Shortens a failing script: removes all parts without which it still fails with the same
// invariant.
#pragma once

#include "sim/run.hpp"

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>

namespace rollcall::sim {

/// Returns the invariant that a script violates; empty if none.
using judge = std::function<std::string(const script&)>;

struct shrunk {
  script story;
  std::string invariant; ///< empty if the script did not fail
  std::size_t tries = 0;
};

/// Removes deeds (many at once, then fewer, then one), nodes, shards, network faults and unusual
/// options, and shortens the rest. Ends when nothing more can be removed, or after the given number
/// of tries or time.
shrunk shrink(script, const judge&, std::size_t max_tries = 3000,
              std::chrono::seconds most = std::chrono::seconds{20});

/// Runs the script. If it passes, tries other seeds of the network, too, since delays and losses
/// change with every removed deed. `story.seed` becomes the one that failed.
shrunk shrink(script, std::size_t max_tries = 3000,
              std::chrono::seconds most = std::chrono::seconds{20});

} // namespace rollcall::sim

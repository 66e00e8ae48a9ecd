// Random runs. Cluster, operations and faults depend on one seed. Then all faults end, and all
// nodes must agree, continue to agree, and hold nothing of dead replicas.
#pragma once

#include "sim/faults.hpp"
#include "sim/script.hpp"
#include "sim/world.hpp"

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::sim {

/// The choices for random runs. Members that are not set are random.
struct mix {
  /// If this has all kinds of faults, each run has some of them; otherwise it has all of these.
  std::vector<const fault*> faults;
  std::optional<int> nodes;
  std::optional<int> shards;
  std::optional<int> ops;
  bool wall_time = false; ///< see settings
};

struct outcome {
  std::string what;   ///< why it failed; empty if it passed
  double periods = 0; ///< time from the end of all faults to agreement, in broadcast periods
  double allowed = 0; ///< limit of `periods` by L1
  std::uint64_t digest = 0;
  world::counts count;
  std::string contents; ///< the final content, independent of the order
  bool passed() const noexcept { return what.empty(); }
  /// Returns the violated invariant, "S4"; empty if it passed.
  std::string invariant() const { return std::string{invariant_of(what)}; }
};

script drawn(std::uint64_t seed, const mix&);
outcome play(const script&, std::ostream* story = nullptr);
/// Runs the same script with other delays and losses. By S8 the final content must be the same.
outcome play_in_other_order(const script&, const outcome& first, std::ostream* story = nullptr);

/// Makes and runs a script; for one seed in sixteen twice, to check S8.
outcome run(std::uint64_t seed, const mix&, std::ostream* story = nullptr);

} // namespace rollcall::sim

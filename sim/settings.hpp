// The configuration of a simulated cluster: size, options and network conditions.
#pragma once

#include "base/instant.hpp"
#include "rollcall/options.hpp"
#include "sim/random.hpp"

#include <cstdint>

namespace rollcall::sim {

using cluster::instant;

/// The behaviour of the network until it is healed.
struct weather {
  double loss = 0;
  double duplication = 0;
  double corruption = 0;
  double straggling = 0; ///< probability that a frame is up to 20 s late
  instant delay{5};      ///< greatest delay
  bool in_order = true;  ///< per link
  /// All frames take exactly `delay`: for counting one-way trips.
  bool exact = false;
};

/// How nodes learn of links. `given`: all links are up from the start, even to nodes that do not
/// run. `signalled`: links follow nodes and partitions, with some delay.
enum class link_mode : std::uint8_t { given, signalled };

struct settings {
  int nodes = 3;
  /// Shards per node. They share only its links and its process. As in a tracker, the hash of a
  /// topic determines its shard.
  int shards = 1;
  tracker_options options;
  sim::weather weather;
  link_mode links = link_mode::given;
  /// Bit n: node n has a later version, whose frames have fields and kinds that are unknown to the
  /// others.
  unsigned newer = 0;
  /// There is no reason to call a living node down.
  bool no_false_downs = false;
  /// A bug of the shell: machines get the wall clock, which may be set, in place of the steady
  /// clock.
  bool wall_time = false;
  /// Each shard has a `history_judge`. That requires frames and operations from the world alone.
  bool judges_histories = false;

  /// Returns a cluster without faults, with default options.
  static settings calm(int nodes = 3);
  /// Returns random settings: tiny limits, short periods, all link modes. The network loses and
  /// damages nothing; faults change that.
  static settings drawn(random&);
};

} // namespace rollcall::sim

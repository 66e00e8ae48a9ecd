// Runs of nodes whose handshakes take their CPU time, so that each timeout can cause more work.
//
// Each function returns the first violation, or an empty string. A violation starts with the name
// of its check:
//
//     forms    all nodes get direct links to each other
//     absent   each lost link is back within `link_grace`, so that no node is falsely down
//     work     the handshakes take at most a few times the CPU time that the links need
#pragma once

#include "rollcall/options.hpp"

#include <cstddef>
#include <cstdint>
#include <string>

namespace rollcall::cluster::mesh::test {

struct slow_cluster {
  enum class event : std::uint8_t { start, heal };

  event what = event::start; ///< All nodes start at once, or a partition into halves heals.
  std::size_t nodes = 40;
  std::size_t seeds = 40; ///< The first nodes are the seeds of all.
  millis link_cost{300};  ///< Each end of a TLS link takes this long on a fortieth of a core.
};

std::string run_slow_cluster(std::uint64_t seed, const slow_cluster&);

/// The seed also draws the cluster.
std::string slow_nodes_run(std::uint64_t seed);

} // namespace rollcall::cluster::mesh::test

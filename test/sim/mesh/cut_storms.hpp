// Random runs of the mesh with partial partitions: rings, stars, chains, a single go-between,
// one-way cuts, nodes that accept no connections, nodes without relayed links, and go-betweens that
// die. Each run depends only on its seed, and returns the violated invariant, or nothing. Does not
// use Catch, since test_mesh_canaries uses it, too.
//
// Checked after each change of the network:
//
//   around     two nodes that can connect, or that can both connect to the same living third node,
//              have a link within `settled_within`
//   gone       nobody has a link with a node that has ended or cannot be reached
//   unsteady   then no link ends any more
//   absent     a link whose way has ended, while there is another, is back within `link_grace`, so
//              no presence leaves a list
//   direct     when two nodes can connect again, their link is direct in the same time, or after
//              the next attempt if those of both ends have crossed
#pragma once

#include "cluster/mesh/peers.hpp"

#include <cstdint>
#include <iosfwd>
#include <string>

namespace rollcall::cluster::mesh::test {

inline constexpr millis settled_within{20'000};
/// The same if some nodes have relayed links turned off.
inline constexpr millis settled_while_upgrading{100'000};

/// `story`: if set, what happens is told there.
std::string storm_of_cuts(std::uint64_t seed, std::ostream* story = nullptr);

} // namespace rollcall::cluster::mesh::test

// Random installations on a healthy network: one to eight nodes, a kind of seed, and restarts.
//
// The nodes are real membership machines, and the real rules decide when they are ready. A peer's
// presences count as merged as soon as its link is up, which is the earliest possible moment.
// A violation begins with the name of the promise:
//
//   early     a node is ready before it has a link to each node that stayed up and can know its
//             address
//   split     nodes with the same seeds, of which one responds, are not one cluster within 30 s
//   slow      a cold start takes more than 3 s, or a node beside ready peers waits for a timeout
//   recalled  a node that was taken out of a cluster with a live seed is pulled back in
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

namespace rollcall::cluster::mesh::test {

/// Returns the violated promise; empty if the run has passed. `story` gets what happens.
std::string installation_run(std::uint64_t seed, std::ostream* story = nullptr);

} // namespace rollcall::cluster::mesh::test

// Random runs of the mesh with faults of names and addresses: a seed's name that resolves to the
// node itself, to one of many addresses in turn, or to a mute address first; many dead addresses;
// false incarnations; islands with the same name; another cluster at a port that was used before.
// Each run depends only on its seed, and returns the violated invariant, or nothing. Does not use
// Catch, since test_mesh_canaries uses it, too.
#pragma once

#include <cstdint>
#include <string>

namespace rollcall::cluster::mesh::test {

/// Runs a cluster with all faults except islands and other clusters.
std::string storm_of_names(std::uint64_t seed);
/// Runs two islands that have a node of the same name each, and meet.
std::string storm_of_islands(std::uint64_t seed);
/// Runs a cluster in which a node is replaced during a partition, with a cluster name of its own or
/// with the default one.
std::string storm_of_replacements(std::uint64_t seed);
/// Runs two clusters with the same cluster name and some equal node names, that meet by chance.
std::string storm_of_strangers(std::uint64_t seed);
/// Runs three nodes, and strangers that claim to be older lives of them: no link may end.
std::string storm_of_claims(std::uint64_t seed);

/// Runs one of these, chosen by the seed.
std::string name_storm(std::uint64_t seed);

} // namespace rollcall::cluster::mesh::test

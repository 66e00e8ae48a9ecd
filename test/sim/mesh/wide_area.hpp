// Random runs of the faults of wide-area networks: a host whose address changes, and a partial
// partition between distant sites.
//
// Each function runs one seed. It returns the first violation, or an empty string. A violation
// starts with the name of its check:
//
//     around   all nodes have links to each other again
//     absent   each lost link is back within `link_grace`, so that no presence leaves a list
#pragma once

#include "rollcall/cluster_limits.hpp"

#include <cstdint>
#include <string>

namespace rollcall::cluster::mesh::test {

/// One of 2 to 5 running nodes gets another address. All times have their default values.
std::string address_change_run(std::uint64_t seed);

struct site_settings {
  link_timeouts timeouts;
  millis link_grace{3000};
};

/// Returns the settings that docs/operating/cluster.md recommends for distant sites.
site_settings settings_for_distant_sites();

/// Two sites are 300 ms of round trip apart, and 5 % of the packets between them are lost. One node
/// of each site is cut off from the other one.
std::string distant_sites_run(std::uint64_t seed, const site_settings&);

} // namespace rollcall::cluster::mesh::test

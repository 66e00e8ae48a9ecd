// `rollcall_faults --record FILE`: runs the incidents of incidents.hpp on real processes, and
// records their metrics beside the truth. packaging/prometheus/judge reads the file.
//
// Each line has a series, a tab, and a value for every 15 s, or `_` if there is none. Besides `up`
// and the nodes' own series, there are three that no node knows:
//
//   truth_missing{cluster_name,node}   1 if the node should run, and does not
//   truth_wrong{cluster_name,node}     1 if its list differs from what the nodes have acknowledged
//   truth_seed{cluster_name,node}      1 if one of its seeds is an address at which no node runs
#pragma once

#include "faults/arguments.hpp"

#include <string>

namespace rollcall::faults {

/// Writes the logs of the nodes into `directory`. Returns the exit code.
int record_incidents(const arguments&, const std::string& directory);

} // namespace rollcall::faults

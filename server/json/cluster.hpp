// The JSON form of what a node knows of the cluster: its peers.
//
// Pure: values in, text appended to a writer.
#pragma once

#include "json/writer.hpp"
#include "rollcall/cluster_state.hpp"

namespace rollcall {

void append(json_writer&, const cluster_peer&);

} // namespace rollcall

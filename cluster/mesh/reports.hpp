// Describes the peers for operators and for the readiness check.
#pragma once

#include "cluster/mesh/members.hpp"

namespace rollcall::cluster::mesh {

std::vector<cluster_peer> report_peers(const step_context&);
std::vector<peer_contact> report_contacts(const step_context&, const peer_exchange&,
                                          bool knows_members);

} // namespace rollcall::cluster::mesh

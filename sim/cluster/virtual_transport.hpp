// Takes the place of the threads of `gate` and `dialer`. It exchanges the real preambles over
// virtual sockets. `open_connections` and the rules of cluster/mesh make all decisions.
#pragma once

#include "cluster/caf/transport.hpp"
#include "sim/cluster/tcp.hpp"

#include <memory>

namespace rollcall::cluster::simulated {

std::shared_ptr<transport> make_virtual_transport(tcp_network&, process&, gate_setup);

} // namespace rollcall::cluster::simulated
